// Numbers as text, and elements. Names only ever become text nodes, never markup.

function digits(x) {
  return String(Number(x.toPrecision(x < 1000 ? 3 : 4)));
}

export function bytes(n) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let i = 0;
  for (; n >= 1024 && i < units.length - 1; i++) n /= 1024;
  return `${digits(n)} ${units[i]}`;
}

export const rate = (n) => `${bytes(n)}/s`;
export const duration = (s) => (s >= 1 ? `${digits(s)} s` : `${digits(Number((s * 1000).toFixed(2)))} ms`);
export const latency = (io) => (io.ops ? duration(io.latency_us / 1e6) : "–");
export const time = (ms) => new Date(ms).toLocaleTimeString([], { hourCycle: "h23" });
export const day = (ms) => new Date(ms).toLocaleDateString([], { dateStyle: "medium" });
export const plural = (n, word) => `${n} ${word}${n === 1 ? "" : "s"}`;

export function period(s) {
  const [unit, word] = [[86400, "day"], [3600, "hour"], [60, "minute"]].find(([u]) => s >= 2 * u || s === u) ?? [1, "second"];
  return plural(Math.round(s / unit), word);
}

// Nothing can be written to a disk that does not answer, so its space does not count.
export function spaceOf(servers) {
  const sum = (key) => servers.reduce((total, s) => total + (s.up ? s[key] : 0), 0);
  return { free: sum("free_bytes"), total: sum("space_bytes") };
}

// Space is low below a tenth, where distcloud status begins to warn.
export function usage({ free, total }) {
  const part = Math.max(0, 1 - free / total), low = free < total / 10;
  return { part, low, words: `${low ? "! " : ""}${Math.floor(100 * part)} % used` };
}

function fill(node, attributes, children) {
  for (const [key, value] of Object.entries(attributes)) node.setAttribute(key, value);
  node.append(...children);
  return node;
}

export const html = (tag, attributes, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) =>
  fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

// Leaves the element alone if nothing has changed, so that selected text stays selected.
export function show(id, ...children) {
  const old = document.getElementById(id), fresh = fill(old.cloneNode(false), {}, children);
  if (!fresh.isEqualNode(old)) old.replaceChildren(...fresh.childNodes);
}

export function table(id, head, rows, empty) {
  const row = (tag, cells) =>
    html("tr", {}, ...cells.map((cell, i) => html(tag, { "data-head": head[i] }, ...[cell].flat())));
  show(id, ...(rows.length ? [row("th", head), ...rows.map((cells) => row("td", cells))] : [row("td", [empty])]));
}

export async function ask(url) {
  const answer = await fetch(url, { signal: AbortSignal.timeout(5000) });
  if (!answer.ok) throw new Error(`${url}: ${answer.status}`);
  return answer.json();
}
