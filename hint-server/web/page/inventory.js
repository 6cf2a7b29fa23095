// What the cluster has: machines, disks and usable space, and the state of scrubs, schedules, backups and the trash.
import { bytes, day, html, period, plural, rate, show, spaceOf, svg, table, time, usage } from "./format.js";

const bad = (words) => html("strong", {}, words);
const byName = (a, b) => a.localeCompare(b, [], { numeric: true });
const byPlace = (a, b) => byName(a.site, b.site) || byName(a.machine, b.machine) || a.id - b.id;
const isDisk = (server) => server.kind === "core";

function gauge({ free, total }) {
  const { part, low, words } = usage({ free, total });
  return [`${bytes(free)} free of ${bytes(total)}`,
    svg("svg", { class: low ? "bar low" : "bar", "aria-hidden": true },
      svg("rect", { width: `${(100 * part).toFixed(1)}%`, height: "100%" })),
    html("small", {}, low ? bad(words) : words)];
}

function space(disks) {
  const sum = spaceOf(disks);
  return sum.total ? gauge(sum) : "–";
}

// --- machines ---

function machineState(servers) {
  const wanted = servers.filter((s) => !s.drained), up = wanted.filter((s) => s.up && !s.fenced).length;
  if (!wanted.length) return "drained";
  if (up === wanted.length) return "✓ up";
  return bad(wanted.some((s) => s.up) ? `✕ ${up} of ${plural(wanted.length, "server")}` : "✕ no answer");
}

function roles(servers, leader) {
  const disks = servers.filter(isDisk).length, hints = servers.filter((s) => s.kind === "hint");
  return [
    disks && plural(disks, "disk"), servers.some((s) => s.kind === "access") && "access",
    hints.length && (hints.some((s) => s.id === leader) ? "leader" : hints.some((s) => s.vote) ? "vote" : "hint"),
  ].filter(Boolean).join(", ");
}

function showMachines(servers, leader) {
  const machines = new Map();
  for (const server of servers) {
    const key = JSON.stringify([server.site, server.machine || server.id]);
    machines.set(key, [...(machines.get(key) ?? []), server]);
  }
  table("machines", ["machine", "state", "has", "space"], [...machines.values()].map((own) => [
    [own[0].machine || `that of server ${own[0].id}`, html("small", {}, own[0].site)],
    machineState(own), roles(own, leader), space(own.filter((s) => isDisk(s) && !s.drained)),
  ]), "None is known.");
}

// --- disks ---

function diskState({ up, drained, fenced, bad_pages: pages }) {
  if (drained) return "drained";
  if (!up || fenced) return bad(up ? "✕ fenced" : "✕ no answer");
  return pages ? bad(`! ${plural(pages, "bad page")}`) : "✓ up";
}

function scrubState({ up, scrub }) {
  if (!up || !scrub) return "–";
  if (scrub.stalled) return bad(`! stalled at ${bytes(scrub.bytes_scrubbed)}`);
  if (scrub.running) return `running, ${bytes(scrub.bytes_scrubbed)} read`;
  if (!("next_in_s" in scrub)) return "not scheduled";
  return scrub.overdue ? bad(`! overdue, in ${period(scrub.next_in_s)}`) : `in ${period(scrub.next_in_s)}`;
}

const moment = (ms) => `${day(ms)}, ${time(ms)}`;

function showDisks(disks) {
  table("disks", ["disk", "state", "space", "throughput", "last scrub", "next scrub"], disks.map((disk) => [
    [`core server ${disk.id}${disk.class ? `, class ${disk.class}` : ""}`,
      html("small", {}, [disk.machine, disk.site].filter(Boolean).join(" in "))],
    diskState(disk), space([disk]), disk.up ? rate(disk.io.read.bytes + disk.io.write.bytes) : "–",
    !disk.scrub ? "–" : disk.scrub.completed_ms ? moment(disk.scrub.completed_ms) : "never", scrubState(disk),
  ]), "There is none.");
}

// --- the datastore ---

function sayScrubs(disks) {
  const known = disks.filter((disk) => disk.scrub), heard = known.filter((disk) => disk.up).map((disk) => disk.scrub);
  const done = known.map((disk) => disk.scrub.completed_ms).filter(Boolean);
  const running = heard.filter((s) => s.running).length, late = heard.filter((s) => s.overdue || s.stalled).length;
  const next = Math.min(...heard.map((s) => s.next_in_s ?? Infinity));
  if (!known.length) return null;
  return [
    ...(late ? [bad(`! ${late} ${late === 1 ? "is" : "are"} overdue or stalled. `)] : []),
    done.length ? `${done.length} of ${plural(disks.length, "disk")} ${done.length === 1 ? "has" : "have"} been scrubbed, `
      + `on ${day(Math.min(...done))} or later. ` : "No disk has been scrubbed yet. ",
    running ? `${running} ${running === 1 ? "is" : "are"} being read now.`
      : next < Infinity ? `The next one begins in ${period(next)}.` : "None is scheduled.",
  ];
}

function saySpace({ total, free }, classes, disks) {
  if (!total) return ["No core server has told its size yet."];
  const gauges = classes?.map((one) => html("div", {}, html("b", {}, `class ${one.name}`), html("div", {}, ...gauge(one))))
    ?? gauge({ free, total });
  return [...gauges, html("small", {}, "What fits with all its copies, as df says it.",
    disks.some((disk) => !disk.up && !disk.drained) ? bad(" That assumes that the missing disks return.") : "")];
}

function saySchedules({ count, attention, unlisted }) {
  if (!count) return ["There is no schedule."];
  if (!attention.length) return [`${plural(count, "schedule")}, ${count === 1 ? "which is" : "all"} ok.`];
  return [`${plural(count, "schedule")}. `, bad("! To look at:"), html("ul", {},
    ...attention.map(({ path, every, state }) => html("li", {}, `${path}, every ${every}: ${state}`)),
    ...(unlisted ? [html("li", {}, "more, which distcloud status lists")] : []))];
}

function sayBackups({ count, fresh, oldest_age_s: oldest }) {
  if (!count) return ["There is no guest."];
  const words = `${fresh} of ${plural(count, "guest")} ${fresh === 1 ? "has" : "have"} a fresh backup.`;
  return [fresh < count ? bad(`! ${words}`) : words,
    oldest === undefined ? "" : ` The oldest last backup is ${period(oldest)} old.`,
    ...(fresh < count ? [html("small", {}, "distcloud image list --no-backup names the disks that have none.")] : [])];
}

function sayTrash({ keep_s: keep, entries, bytes: size }) {
  const content = `${entries} ${entries === 1 ? "entry" : "entries"} with ${bytes(size)}.`;
  if (!keep) return [entries ? `Off. It still has ${content}` : "Off: a deleted file is gone at once."];
  return [`${entries ? content : "Empty."} Deleted files are kept for ${period(keep)}.`];
}

export function showInventory(view) {
  const servers = [...view.servers].sort(byPlace), disks = servers.filter(isDisk);
  const unknown = [view.led ? "Not known before the upgrade is finished." : "Not known without a leader."];
  showMachines(servers, view.leader);
  showDisks(disks);
  show("space", ...(view.space ? saySpace(view.space, view.classes, disks) : unknown));
  show("scrubs", ...(sayScrubs(disks.filter((disk) => !disk.drained)) ?? unknown));
  show("schedules", ...(view.schedules ? saySchedules(view.schedules) : unknown));
  show("backups", ...(view.guests ? sayBackups(view.guests)
    : view.led ? ["Not known before the upgrade is finished and the leader has counted the guests."] : unknown));
  show("trash", ...(view.trash ? sayTrash(view.trash) : unknown));
}
