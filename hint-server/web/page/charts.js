// Throughput and latency over time, drawn by dygraphs.
import { ask, duration, html, latency, rate, show } from "./format.js";

const PATTERNS = { read: null, write: [6, 3], flush: [2, 3] };
const CHARTS = [
  { id: "throughput", kinds: ["read", "write"], column: 1, text: rate, least: 1024, now: (io) => rate(io.bytes) },
  { id: "latency", kinds: ["read", "write", "flush"], column: 3, text: duration, least: 0.001, now: latency },
];
let span = "hour";

const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();

function draw(chart, rows) {
  const data = rows.map((row) => [new Date(row[0] * 1000), ...row.slice(chart.column, chart.column + chart.kinds.length)]);
  const highest = Math.max(chart.least, ...data.flatMap((row) => row.slice(1)));
  const options = {
    labels: ["time", ...chart.kinds], legend: "never", interactionModel: {}, highlightCircleSize: 0,
    strokeWidth: 1.6, pointSize: 1.5, valueRange: [0, highest * 1.1],
    gridLineColor: colour("line"), axisLineColor: colour("line"),
    series: Object.fromEntries(chart.kinds.map((kind) => [kind, { color: colour(kind), strokePattern: PATTERNS[kind] }])),
    axes: {
      x: { drawGrid: false, pixelsPerLabel: 60 },
      y: { axisLabelWidth: 66, pixelsPerLabel: 30, labelsKMG2: chart.text === rate, axisLabelFormatter: (y) => chart.text(y) },
    },
  };
  if (chart.graph) chart.graph.updateOptions({ ...options, file: data });
  else chart.graph = new Dygraph(document.getElementById(chart.id), data, options);
}

// A new cluster's first minutes fill the chart, instead of a sliver at its end.
function fromFirstKnown(rows) {
  const first = rows.findIndex((row) => row[1] !== null);
  return rows.slice(Math.max(0, Math.min(first < 0 ? rows.length : first, rows.length - 24)));
}

export async function showHistory() {
  const asked = span, history = await ask(`history.json?span=${asked}`);
  if (asked !== span) return;
  const rows = history.rows ?? [], known = rows.filter((row) => row[1] !== null).length;
  show("history-note", history.error ?? (!window.Dygraph ? "For charts, install libjs-dygraphs and restart this hint server." :
    known ? "A gap is a time of which this hint server knows nothing." : "There is no history of this period yet."));
  for (const chart of CHARTS) {
    if (window.Dygraph && rows.length) draw(chart, fromFirstKnown(rows));
    Object.assign(document.getElementById(chart.id).dataset, { span: asked, known });
  }
}

export function showNow(io) {
  for (const chart of CHARTS) {
    show(`${chart.id}-key`, "now:", ...chart.kinds.map((kind) => html("span", { class: kind }, `${kind} ${chart.now(io[kind])}`)));
  }
}

for (const button of document.querySelectorAll("#spans button")) {
  button.addEventListener("click", () => {
    span = button.value;
    for (const other of button.parentNode.children) other.setAttribute("aria-pressed", other === button);
    showHistory().catch(() => {}); // the verdict says that the hint server does not answer
  });
}
