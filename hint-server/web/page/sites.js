// The sites as a diagram. Up to four are a ring with all links. More stand in two columns, each with a line to
// the site of this hint server; the table has the other links.
import { bytes, duration, plural, rate, show, spaceOf, svg, table, usage } from "./format.js";

const RING_WIDTH = 380, COLUMNS_WIDTH = 420, BOX_W = 136, BOX_H = 92, RING_MAX = 4;

function describe(name, view) {
  const servers = view.servers.filter((s) => s.site === name && !s.drained);
  const up = servers.filter((s) => s.up), votes = servers.filter((s) => s.vote);
  const cutOff = view.state === "cut_off" && name === view.site;
  const silent = servers.length > 0 && up.length === 0;
  return {
    name, space: spaceOf(servers), silent,
    bad: cutOff || up.length < servers.length,
    state: cutOff ? "✕ cut off" : silent ? "✕ no answer" :
      up.length < servers.length ? `✕ ${up.length} of ${servers.length} servers` : `✓ ${plural(up.length, "server")}`,
    votes: !votes.length ? "no vote" : `${votes.filter((s) => s.up).length} of ${plural(votes.length, "vote")}` +
      (servers.some((s) => s.id === view.leader) ? ", leader" : ""),
  };
}

function place(sites, width) {
  const left = BOX_W / 2 + 2, right = width - left, top = BOX_H / 2 + 2, low = top + 190, middle = width / 2;
  const ring = {
    1: [[middle, top]], 2: [[left, top], [right, top]], 3: [[middle, top], [left, low], [right, low]],
    4: [[left, top], [right, top], [left, low], [right, low]],
  }[sites.length];
  sites.forEach((site, i) => {
    [site.x, site.y] = ring ? ring[i] : i === 0 ? [middle, top] :
      [i % 2 ? left : right, top + Math.ceil(i / 2) * (BOX_H + 14)];
  });
  return Math.max(0, ...sites.map((site) => site.y)) + top;
}

function drawUsage(space) {
  const { part, low, words } = usage(space), bar = { x: -60, y: 33, width: 48, height: 6, rx: 3 };
  return svg("g", { class: low ? "usage low" : "usage" }, svg("rect", { ...bar, class: "space" }),
    svg("rect", { ...bar, class: "used", width: bar.width * part }), svg("text", { x: 27, y: 39.5 }, words));
}

function drawSite(site) {
  const text = (y, kind, words) => svg("text", { y, class: kind }, words);
  const letters = [...site.name];
  return svg("g", { class: site.bad ? "site bad" : "site", transform: `translate(${site.x} ${site.y})` },
    svg("title", {}, site.name),
    svg("rect", { class: "box", x: -BOX_W / 2, y: -BOX_H / 2, width: BOX_W, height: BOX_H, rx: 8 }),
    text(-26, "name", letters.length > 14 ? `${letters.slice(0, 13).join("")}…` : site.name),
    text(-8, "state", site.state), text(9, "votes", site.votes),
    ...(site.space.total ? [text(25, "free", `${bytes(site.space.free)} free`), drawUsage(site.space)] : []));
}

const roundTrip = (link) => (link.rtt_us ? duration(link.rtt_us / 1e6) : "no link");

// `a` is the upper site. In two columns the line comes down between them.
function drawLink(link, a, b, ring) {
  const from = ring ? a : { x: a.x, y: b.y }, diagonal = ring && a.x !== b.x && a.y !== b.y && a.x !== RING_WIDTH / 2;
  const part = diagonal ? 0.36 : ring ? 0.5 : 0.26;
  const x = from.x + (b.x - from.x) * part, y = from.y + (b.y - from.y) * part;
  const line = (p, q) => svg("line", { x1: p.x, y1: p.y, x2: q.x, y2: q.y });
  const unknown = a.silent && b.silent;
  return [
    ...(ring ? [] : [svg("g", { class: "trunk" }, line(a, from))]),
    svg("g", { class: link.rtt_us ? "link" : "link bad" }, line(from, b),
      ...(ring ? [svg("rect", { class: "tag", x: x - 30, y: y - 10, width: 60, height: 20 })] : []),
      svg("text", { class: "state", x, y: ring ? y + 4 : y - 6 }, unknown ? "unknown" : roundTrip(link))),
  ];
}

// The cluster keeps the name of a site whose servers have all left.
function withoutEmptySites(view) {
  const sites = view.sites.filter((name) => view.servers.some((s) => s.site === name && !s.drained));
  return { ...view, sites, links: view.links.filter(({ a, b }) => sites.includes(a) && sites.includes(b)) };
}

export function showSites(whole) {
  const view = withoutEmptySites(whole);
  const ring = view.sites.length <= RING_MAX, width = ring ? RING_WIDTH : COLUMNS_WIDTH;
  const names = ring ? view.sites : [...view.sites].sort((a, b) => (b === view.site) - (a === view.site));
  const sites = names.map((name) => describe(name, view)), height = place(sites, width);
  const lines = view.links.flatMap((link) => {
    const [a, b] = sites.filter((site) => site.name === link.a || site.name === link.b);
    return ring || a === sites[0] ? drawLink(link, a, b, ring) : [];
  });
  show("sites", svg("svg", { viewBox: `0 0 ${width} ${height}` }, ...lines, ...sites.map(drawSite)));
  show("ends", ring ? "between two sites" : `from ${names[0]} to another site`);
  show("margin", !view.led ? "" :
    view.margin ? `${plural(view.margin, "more vote")} may fail.` : "No further vote may fail.");
  table("links", ["between", "round trip", "traffic"],
    view.links.map((link) => [`${link.a} and ${link.b}`, roundTrip(link), rate(link.bytes)]), "There is one site.");
}
