// Asks the hint server every other second, and shows what it says.
import { showHistory, showNow } from "./charts.js";
import { ask, bytes, day, duration, html, latency, rate, show, table, time } from "./format.js";
import { showInventory } from "./inventory.js";
import { showSites } from "./sites.js";

const EVERY_MS = 2000, INCIDENTS_SHOWN = 10, SAME_WITHIN_MS = 1000;

function showVerdict(state, sentence, details) {
  document.getElementById("verdict").dataset.state = state;
  document.body.classList.toggle("stale", state === "unreachable");
  document.body.classList.toggle("empty", state === "old_level");
  document.title = state === "well" ? "distcloud" : "(!) distcloud";
  show("mark", state === "well" ? "✓" : "!");
  show("sentence", sentence);
  show("problems", ...details.map((words) => html("li", {}, words)));
}

function details(view) {
  if (!view.led) return [];
  const more = view.problems_unlisted;
  return [
    ...view.problems.map((p) => `${p.text}: ${p.remedy}`).filter((_, i) => !view.sentence.includes(view.problems[i].text)),
    ...(more > 0 ? [`and ${more} more, which distcloud status lists`] : []),
    ...(view.rebuilds ?? []),
    ...[...view.warnings, ...view.monitor_warnings].filter((words) => !view.sentence.includes(words)).map((words) => `warning: ${words}`),
  ];
}

function showImages({ images, waiting }) {
  table("images", ["image", "read", "written", "requests", "flush"], images.map(({ path, hypervisor, site, io }) => [
    [path, html("small", {}, `${hypervisor} in ${site}`)], rate(io.read.bytes), rate(io.write.bytes),
    `${io.read.ops + io.write.ops + io.flush.ops}/s`, latency(io.flush),
  ]), waiting ? "Programs wait, and no read or write completes." : "No file is being read or written.");
}

function showProjects({ projects }) {
  const of = (used, most, text) => (most ? `${text(used)} of ${text(most)}` : text(used));
  document.getElementById("projects-part").hidden = projects.length === 0;
  table("projects", ["project", "stored", "files", "throughput", "throttled"], projects.map((p) => [
    p.name, of(p.bytes, p.quota_bytes, bytes), of(p.files, p.files_max, String),
    [rate(p.bytes_per_second), html("small", {}, `${p.ops_per_second} requests/s`)],
    `${Math.round(p.throttled_permille / 10)} %`,
  ]), "");
}

function showDurability({ durability }) {
  document.getElementById("durability").hidden = !durability;
  if (!durability) return;
  const { groups, waiting_files: waiting, behind_ms: behind } = durability;
  show("durability", `${groups} ${groups === 1 ? "group of files has" : "groups of files have"} local durability: `
    + "a flush returns when the writer's own site has it. "
    + (waiting ? `${waiting} ${waiting === 1 ? "file waits" : "files wait"} for that site, or for a takeover.`
      : `The other sites are ${behind} ms behind.`));
}

function showDrills({ drills }) {
  document.getElementById("drills").hidden = !drills;
  if (!drills) return;
  const { running, passed_ms: passed, stall_ms: stall, recovery_ms: recovery } = drills;
  show("drills", (running ? "A drill is running: servers are stopped on purpose. " : "")
    + (passed ? `The last drill that passed was on ${day(passed)}, ${time(passed)}. Its longest stall was `
      + `${duration(stall / 1000)}, and the cluster recovered in ${duration(recovery / 1000)}.` : "No drill has passed yet."));
}

// One that was opened stays so. It is known by its start, which may still move a little while it goes on.
function showIncidents(incidents) {
  const shown = incidents.slice(0, INCIDENTS_SHOWN), apart = (i, ms) => Math.abs(i.began_ms - ms);
  const opened = [...document.querySelectorAll("#incidents details[open]")].map(({ dataset: { began } }) =>
    shown.filter((i) => apart(i, began) < SAME_WITHIN_MS).sort((a, b) => apart(a, began) - apart(b, began))[0]);
  const brief = (ms) => new Date(ms).toLocaleString([], { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
  const items = shown.map((i) => html("li", {},
    html("details", { "data-began": i.began_ms, ...(opened.includes(i) && { open: "" }) },
      html("summary", {}, html("b", {}, brief(i.began_ms)), " ",
        ...(i.lost === "perhaps" ? [html("strong", {}, "Possible loss. ")] : []), i.ended_ms ? "" : "Goes on: ", i.text),
      html("p", {}, `${day(i.began_ms)}, ${time(i.began_ms)} to ${i.ended_ms ? time(i.ended_ms) : "now"}: ${i.text}`,
        html("small", {}, i.files.join(", "))))));
  show("incidents", ...(items.length ? items : [html("li", {}, "There have been none.")]));
}

async function update() {
  const view = await ask("overview.json").catch(() => null);
  setTimeout(update, EVERY_MS);
  if (!view) {
    showVerdict("unreachable", "This hint server does not answer, so the figures below are old: open the page of another one.", []);
    return;
  }
  show("source", `This is what hint server ${view.server} in ${view.site} sees.`);
  const warns = view.state === "well" && view.warnings.length + view.monitor_warnings.length > 0;
  showVerdict(warns ? "warning" : view.state, view.sentence, details(view));
  showSites(view);
  showDurability(view);
  showDrills(view);
  showNow(view.io);
  showInventory(view);
  showImages(view);
  showProjects(view);
  showIncidents(view.incidents);
  await showHistory();
}

update();
