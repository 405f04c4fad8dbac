// The lists: nodes, slow commands, events.

import { ago, clock, figureOf, glyph, kindOf, left, linked, now, page, syncOf, wordOf } from "./cluster.js";
import { sparks } from "./charts.js";
import { bytes, compare, count, duration, h, many, percent, put, span } from "./text.js";

const EVENTS_SHOWN = 12;
/** Seconds after which the figures of a node are marked as old. */
const STALE_S = 10;

const $ = id => document.getElementById(id);

const diskUsed = node => (node.disk_bytes ? 1 - node.disk_free_bytes / node.disk_bytes : null);

/** Each column, and what it is sorted by. Figures start with the highest; unknown ones come last. */
const COLUMNS = {
  Node: node => node.name,
  State: node => ["down", "busy", "up"].indexOf(kindOf(node)),
  Where: node => `${node.datacenter} ${node.rack}`,
  "Primary for": node => -node.led_ratio,
  "Requests/s": node => -figureOf(node, "load_per_second"),
  p99: node => -figureOf(node, "latency_p99_seconds"),
  Keys: node => -node.keys,
  Memory: node => -node.memory_bytes,
  CPU: node => -figureOf(node, "cpu_ratio"),
  Disk: node => -diskUsed(node),
};
const FIRST_FIGURE = 3;
let sorted = "State";

export function sortBy(column) {
  sorted = column;
}

export function drawNodes() {
  const value = COLUMNS[sorted];
  const heads = Object.keys(COLUMNS).map((name, i) => {
    const order = name !== sorted ? "none" : i < FIRST_FIGURE ? "ascending" : "descending";
    return h`<th role="columnheader" scope="col" class="${i >= FIRST_FIGURE && "figure"}" aria-sort="${order}">
      <button id="sort-${i}" type="button" data-sort="${name}">${name}${name === sorted && h`<span aria-hidden="true"> ↓</span>`}</button></th>`;
  });
  const nodes = page.doc.nodes.toSorted((a, b) => compare(value(a), value(b)));
  const rates = sparks("load_per_second");
  const latencies = sparks("latency_p99_seconds");
  const rows = nodes.map(node => row(node, rates, latencies));
  put(
    $("nodes"),
    h`<h2 id="h-nodes">Nodes</h2><table role="table" aria-labelledby="h-nodes">
    <thead role="rowgroup"><tr role="row">${heads}</tr></thead><tbody role="rowgroup">${rows}</tbody></table>`,
  );
}

function row(node, rates, latencies) {
  const kind = kindOf(node);
  const isUp = kind !== "down";
  return h`<tr role="row" class="is-${kind}">
    <td role="cell" class="name"><a id="to-${node.name}" href="#node=${encodeURIComponent(node.name)}">${node.name}</a></td>
    <td role="cell" class="state ${kind}">${glyph(kind)} ${wordOf(node)}${since(node, kind)}</td>
    <td role="cell" class="rare">${node.datacenter}, ${node.rack}</td>
    <td role="cell" class="figure rare">${percent(node.led_ratio)}</td>
    <td role="cell" class="figure rate">${isUp && rates(node)}${count(figureOf(node, "load_per_second"))}</td>
    <td role="cell" class="figure late">${isUp && latencies(node)}${duration(figureOf(node, "latency_p99_seconds"))}</td>
    <td role="cell" class="figure rare">${count(node.keys)}</td>
    <td role="cell" class="figure rare">${bytes(node.memory_bytes)}</td>
    <td role="cell" class="figure rare">${percent(figureOf(node, "cpu_ratio"))}</td>
    <td role="cell" class="figure rare">${percent(diskUsed(node))}</td></tr>`;
}

function since(node, kind) {
  const job = syncOf(node.name);
  if (job) return `, ${left(job)}`;
  if (kind !== "up") return node.since != null && `, ${ago(node.since)}`;
  return node.heard_seconds > STALE_S && `, figures ${span(node.heard_seconds)} old`;
}

/** With several datacenters: the keys whose home each one is, and how old the writes are that it lacks. */
export function drawDatacenters() {
  const { datacenters, homes } = page.doc;
  const rules = homes?.rules ?? [];
  const keysOf = rule =>
    rule.prefix != null
      ? h`keys that begin with <code>${rule.prefix}</code>`
      : rule.database != null
        ? `database ${rule.database}`
        : `all ${rules.length > 1 ? "other " : ""}keys`;
  const items = datacenters.map(dc => {
    const own = rules.filter(rule => rule.home === dc.name);
    const parts = own.map(
      (rule, i) =>
        h`${i > 0 && "; "}${keysOf(rule)}${rule.target !== rule.home && ` (moving to ${rule.target ?? "the next rule"})`}`,
    );
    const lag = dc.lag_seconds ? `${duration(dc.lag_seconds)} behind` : "less than 0.1 s behind";
    return h`<li><b>${dc.name}</b><span>${own.length ? h`Home of ${parts}` : "Home of no keys"}</span>
      <span class="soft">${lag}</span></li>`;
  });
  const merged = rules.filter(rule => rule.home === "none").map((rule, i) => h`${i > 0 && "; "}${keysOf(rule)}`);
  $("datacenters").hidden = datacenters.length < 2;
  put(
    $("datacenters"),
    h`<h2 id="h-datacenters">Datacenters</h2>${list(items, "under", "")}
    ${merged.length > 0 && h`<p class="soft">Written in any datacenter, and merged: ${merged}.</p>`}`,
  );
}

/** Of the whole cluster, or of the node that is called `name`. */
export function drawLists(name) {
  const isMine = entry => !name || entry.node === name;
  const commands = page.doc.slow_commands.filter(isMine).map(
    command => h`<li><b>${duration(command.duration_seconds)}</b>
    <span><code>${command.command} ${command.key}</code>
      ${command.arguments > 2 && h`<span class="soft">and ${many(command.arguments - 1, "more argument")}</span>`}</span>
    <span class="soft">${command.client && `${command.client}, `}${command.node}, ${span(now() - command.time)} ago</span></li>`,
  );
  const events = page.doc.events
    .filter(isMine)
    .slice(0, EVENTS_SHOWN)
    .map(
      event => h`<li>
    <time class="soft">${clock(event.time)}</time><span>${linked(event.text)}</span><code class="soft">${event.event}</code></li>`,
    );
  put(
    $("slow"),
    h`<h2 id="h-slow">Slow commands</h2>${list(commands, "under", "No slow commands are known.")}`,
  );
  put($("events"), h`<h2 id="h-events">Events</h2>${list(events, "", "No events are known.")}`);
}

const list = (items, style, nothing) =>
  items.length ? h`<ul class="list ${style}" role="list">${items}</ul>` : h`<p class="soft">${nothing}</p>`;
