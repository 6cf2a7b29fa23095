// The search. lunr scores each section for each word of the query, and a page is listed once, with its best section.
// A section counts for more if it has most of the words, and if they stand together as they do in the query.
"use strict";

// Words of other storage systems and of everyday speech, and the words that the manual has for the same thing.
const SYNONYMS = {
  osd: "disk", drive: "disk", hdd: "spinning", nvme: "ssd", wal: "journal", db: "index",
  mon: "hint vote", monitor: "hint vote", mds: "hint catalog", tiebreaker: "witness", arbiter: "witness",
  node: "machine", host: "machine", server: "machine", datacenter: "site",
  datacentre: "site", center: "centre site", centre: "site", city: "site", daemon: "server", crush: "placement",
  pool: "project", tenant: "project", qos: "limit throttle", rbd: "image", volume: "image", vm: "guest",
  cephfs: "mount posix", cephx: "certificate key", keyring: "certificate key", cephadm: "bootstrap join",
  backfill: "rebuild rebalance", resilver: "rebuild", noout: "pause", nearfull: "full enospc", capacity: "space",
  blocklist: "fence", stonith: "fence", ha: "failover", decommission: "remove", undelete: "trash",
  email: "mail", snap: "snapshot", rollback: "roll", mirror: "asynchronous", inconsistent: "bad scrub",
  unfound: "lost", replica: "copy", ram: "memory", rm: "remove delete", ls: "list",
  dmcrypt: "luks", ec: "erasure", blacklist: "fence", auth: "authentication",
  customer: "project quota", grow: "bigger", enlarge: "bigger", running: "live", move: "migrate",
  swap: "replace", exchange: "replace", broken: "failed", faulty: "failed", defective: "failed", died: "dead failed",
  dead: "failed", dying: "failed", crashed: "failed lost", offline: "gone", unreachable: "gone", destroyed: "lost",
  freeze: "hang", froze: "hang", frozen: "hang", stuck: "hang", unresponsive: "hang", sluggish: "slow",
  faster: "fast speed", retire: "remove", evict: "remove", join: "add", new: "add", extra: "add",
  extend: "bigger expand", increase: "bigger",
  larger: "bigger", practise: "drill", practice: "drill", rehearse: "drill", simulate: "drill", update: "upgrade",
  revert: "roll", undo: "roll trash", accidentally: "wrong trash", recover: "restore", corrupt: "bad scrub",
  bitrot: "bad scrub", integrity: "scrub", verify: "check", warn: "alert", notification: "alert", slack: "webhook",
  graph: "dashboard", gui: "dashboard", ui: "dashboard", health: "status", install: "set", location: "site",
  office: "site", expire: "renew", ssl: "tls", cap: "limit", hourly: "schedule", daily: "schedule", nightly: "schedule",
  weekly: "schedule", monthly: "schedule", cron: "schedule", blackout: "power", limit: "quota",
  test: "check", measure: "check", hog: "noisy", io: "iops", config: "configuration",
};
// Phrases whose meaning lies in words that lunr drops, or in none of their words alone.
const PHRASES = [
  [/\b(at least|fewest)\b/gi, "minimum"], [/\bhard (?=drive|disk)/gi, ""], [/\bvirtual machine/gi, "vm"],
  [/\bwho\b/gi, "audit"], [/\bevery (hour|day|night|week|month)\b/gi, "schedule"], [/\bdata cent(er|re)/gi, "datacenter"],
  [/\bdisk space/gi, "space"],
];
// Words of a question that say nothing about its subject.
const FILLERS = /\b(much|many|needs?|want|used|using|should|old|existing|permanently|another|left|per|without)\b/gi;
const SYNONYM_WEIGHT = 0.7;
const FIELD_WEIGHTS = {title: 2, labels: 1, heading: 2, text: 1, names: 1};
// These pages mention nearly everything, and are seldom what an administrator looks for.
const BACKGROUND = /^internals\/|\/(release-notes|measurements|known-limits|known-dangers)$/, BACKGROUND_WEIGHT = 0.5;
const WITHOUT_NAME_WEIGHT = 0.1; // of a section that lacks a name of the query, which others have
const HITS_MAX = 20, EXCERPT_WORDS = 36;

const stems = new Map([["monitoring", "monitoring"]]); // it has nothing to do with Ceph's monitors
function stem(word) {
  if (!stems.has(word)) stems.set(word, lunr.stemmer(new lunr.Token(word)).toString());
  return stems.get(word);
}

function terms(text) {
  return (text.toLowerCase().match(/[\p{L}\d]+/gu) ?? []).filter(word => lunr.stopWordFilter(word)).map(stem);
}

// Commands, options and codes, such as ok-to-stop or --since. Their parts are often too common to find them.
function names(text) {
  const found = text.toLowerCase().match(/[\p{L}\d]+(?:-[\p{L}\d]+)+|(?<=--)\p{L}+/gu) ?? [];
  return found.map(name => `-${name}`);
}

const reworded = query => PHRASES.reduce((text, [phrase, ours]) => text.replace(phrase, ours), query);
const sum = numbers => numbers.reduce((a, b) => a + b, 0);
const synonyms = new Map(Object.entries(SYNONYMS).map(([word, ours]) => [stem(word), terms(ours)]));

const sections = PAGES.flatMap(page => page.sections.map(section => ({...section, page, fields: {
  title: terms(page.sections[0].heading), labels: terms(`${page.labels} ${page.path.split("/").pop()}`),
  heading: terms(section.heading), text: terms(section.text), names: names(`${section.heading} ${section.text}`),
}})));

const builder = new lunr.Builder();
builder.b(0.4); // many sections are very short, which does not make them better
for (const [name, boost] of Object.entries(FIELD_WEIGHTS)) builder.field(name, {boost});
sections.forEach((section, id) => builder.add({id, ...section.fields}));
const index = builder.build();

const lookUp = clause => index.query(query => query.clause({usePipeline: false, ...clause}));

// Returns the score of each section for one term, and adds the terms that have matched to `matched`.
// An unknown word is tried as the beginning of a word, and then as a typing error.
function scoreTerm(term, matched) {
  const others = synonyms.get(term) ?? [], scores = new Map();
  const note = (results, weight) => results.forEach(({ref, score, matchData}) => {
    scores.set(sections[ref], Math.max(scores.get(sections[ref]) ?? 0, score * weight));
    Object.keys(matchData.metadata).forEach(found => matched.add(found));
  });
  note(lookUp({term}), 1);
  for (const other of others) note(lookUp({term: other}), SYNONYM_WEIGHT);
  if (!scores.size) note(lookUp({term: `${term}*`}), 0.5);
  if (!scores.size && term.length > 4 && term.length < 30) note(lookUp({term, editDistance: 1}), 0.5);
  return scores;
}

// The share of the query's pairs of neighbouring terms that are neighbours in the section too.
function adjacency(section, wanted) {
  const text = ` ${Object.values(section.fields).map(field => field.join(" ")).join(" | ")} `;
  return sum(wanted.slice(1).map((term, i) => text.includes(` ${wanted[i]} ${term} `))) / (wanted.length - 1 || 1);
}

function search(query) {
  const essential = terms(reworded(query).replace(FILLERS, " "));
  const wanted = essential.length > 1 ? essential : terms(query), matched = new Set(), pages = new Map();
  const known = names(query).filter(term => lookUp({term}).length);
  const byTerm = [...new Set([...wanted, ...known])].map(term => scoreTerm(term, matched));
  for (const section of sections) {
    const scores = byTerm.map(scores => scores.get(section)).filter(Boolean);
    if (!scores.length) continue;
    const weight = (BACKGROUND.test(section.page.path) ? BACKGROUND_WEIGHT : 1)
      * (known.every(name => section.fields.names.includes(name)) ? 1 : WITHOUT_NAME_WEIGHT);
    const score = sum(scores) * scores.length * (1 + adjacency(section, wanted)) * weight;
    if (score > (pages.get(section.page)?.score ?? 0)) pages.set(section.page, {section, score});
  }
  return {matched, hits: [...pages.values()].sort((a, b) => b.score - a.score).map(hit => hit.section)};
}

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

// The stretch of the text that has the most different matches.
function excerpt(text, matched) {
  const words = text.split(" "), found = words.map(word => [...terms(word), ...names(word)].filter(term => matched.has(term)));
  const counts = found.map((here, i) => here.length && new Set(found.slice(i, i + EXCERPT_WORDS / 2).flat()).size);
  const from = Math.max(0, counts.indexOf(Math.max(...counts)) - EXCERPT_WORDS / 4), to = from + EXCERPT_WORDS;
  const shown = words.slice(from, to).flatMap((word, i) => [found[from + i].length ? element("mark", word) : word, " "]);
  return element("p", from ? "… " : "", ...shown, to < words.length ? "…" : "");
}

function show(query) {
  const {matched, hits} = search(query);
  document.getElementById("hits").replaceChildren(...hits.slice(0, HITS_MAX).map(({page, heading, level, anchor, text}) => {
    const link = element("a", level > 1 ? `${page.sections[0].heading} › ${heading}` : heading);
    link.href = `${page.path}.html${level > 1 ? `#${anchor}` : ""}`;
    return element("li", link, element("small", page.path), excerpt(text, matched));
  }));
  document.getElementById("summary").textContent =
    !query.trim() ? "Type a task, a term or a message." :
    !hits.length ? "No page has these words. For options and settings, see also man distcloud." :
    hits.length > HITS_MAX ? `The best ${HITS_MAX} of ${hits.length} pages:` :
    `${hits.length} ${hits.length > 1 ? "pages" : "page"}:`;
}

const input = document.getElementById("query");
input.value = new URLSearchParams(location.search).get("q") ?? "";
input.addEventListener("input", () => {
  show(input.value);
  history.replaceState(null, "", `?${new URLSearchParams({q: input.value})}`);
});
show(input.value);
