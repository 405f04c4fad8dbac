// The ring as rows: a row is a rack, from left to right goes the ring. A thick bar is a primary, a thin one a replica.

import { DASH, capital, compare, count, cut, h, put, textWidth } from "./text.js";
import { glyph, kindOf, link, nodeOf, page, wordOf } from "./cluster.js";

const ROW = 42;
const TITLE = 22;
const GAP = 42;
/** Ranges narrower than this, in pixels, are sorted by their nodes: with many tokens a node they would be dust. */
const NARROW = 5;
const RACK_WIDTH = 90;
const STYLES = { up: "", busy: "wait", down: "out" };

const ring = document.getElementById("ring");
const replicas = document.getElementById("replicas");

let bands = []; // where each datacenter was drawn
let place = null; // the position that was chosen
let key = ""; // the key that chose it
let over = null; // the position under the mouse

const at = () => over ?? place;
const needs = dc => Math.max(dc.read_replicas_needed, dc.write_replicas_needed);
const isUsable = range => range.is_readable !== false && range.is_writable !== false; // null: not known
const holds = (range, spot) => spot >= range.first && spot <= range.last;
const unit = () => (page.doc.cluster.partitioner === "slots" ? "slot" : "token");

export function choose(position, ofKey = "") {
  [place, key, over] = [position, ofKey, null];
}

export function drawRing(node) {
  drawRows(node);
  drawReplicas();
}

// ---- the picture ------------------------------------------------------------------------------------------------

/** The ranges of a datacenter, from left to right. */
function layout(dc, width) {
  const owners = range =>
    dc.racks.map(rack => range.replicas.find(name => nodeOf(name)?.rack === rack)).join() + range.leader;
  const order =
    dc.ranges.length * NARROW < width
      ? dc.ranges
      : dc.ranges.toSorted((a, b) => compare(owners(a), owners(b)));
  let end = 0;
  return order.map(range => ({ range, start: end, end: (end += range.last + 1 - range.first) }));
}

/** Neighbouring pieces for which `pick` gives the same, as one; without those for which it gives nothing. */
function runs(pieces, pick) {
  const all = [];
  for (const { range, start, end } of pieces) {
    const name = pick(range);
    if (all.at(-1)?.name === name) all.at(-1).end = end;
    else all.push({ name, start, end });
  }
  return all.filter(run => run.name);
}

/** How many replicas of a range are serving, and whether that is enough: "kind:short:long". */
function supply(dc, range) {
  const few = `${range.serving ?? DASH} of ${range.replicas.length}`;
  if (!isUsable(range)) return `down:${few}:${few} replicas serving: unavailable`;
  if (range.serving == null) return `up:${few}:unknown how many replicas are serving`;
  if (range.serving < range.replicas.length && range.serving <= needs(dc))
    return `busy:${few}:${few} replicas serving, none to spare`;
  return range.replicas.length === 1
    ? "up:1 of 1:the only replica is serving"
    : `up:${few}:${few} replicas serving`;
}

function drawRows(node) {
  const shown = page.doc.datacenters.filter(dc => !node || dc.name === node.datacenter);
  const parts = [];
  const racks = new Map(shown.flatMap(dc => dc.racks.map(rack => [rack, cut(ring, rack, RACK_WIDTH)])));
  const edge = 12 + Math.max(...[...racks.values()].map(label => textWidth(ring, label)));
  const width = ring.clientWidth - edge;
  let top = 0;
  bands = [];
  for (const dc of shown) {
    const band = {
      dc,
      pieces: layout(dc, width),
      edge,
      width,
      top: top + TITLE,
      height: dc.racks.length * ROW + 26,
    };
    bands.push(band);
    parts.push(
      h`<text class="dc" x="0" y="${top + 14}">${cut(ring, dc.name, ring.clientWidth * 0.85, true)}</text>`,
      cursor(band),
    );
    dc.racks.forEach((rack, i) => {
      const y = band.top + i * ROW;
      parts.push(
        h`<text class="dim" x="0" y="${y + 29.5}">${racks.get(rack)}</text>`,
        rackRow(band, rack, y, node),
      );
    });
    parts.push(supplyRow(band, band.top + dc.racks.length * ROW));
    top = band.top + dc.racks.length * ROW + GAP;
  }
  put(ring, h`<svg height="${top - 10}" aria-hidden="true">${parts}</svg>`);
}

const x = (band, spot) => +(band.edge + (spot / page.doc.cluster.ring_size) * band.width).toFixed(1);
const wide = (band, run) =>
  +Math.max(1, ((run.end - run.start) / page.doc.cluster.ring_size) * band.width - 3).toFixed(1);

/** The range of the chosen position, and the position itself. */
function cursor(band) {
  const spot = at();
  const here = spot != null && band.pieces.find(({ range }) => holds(range, spot));
  if (!here) return null;
  const line = x(band, here.start + spot - here.range.first + 0.5);
  return h`<rect class="here" x="${x(band, here.start)}" y="${band.top}" width="${wide(band, here)}" height="${band.height}"/>
    <path class="cursor" d="M${line} ${band.top}v${band.height}"/>`;
}

function rackRow({ pieces, ...band }, rack, y, chosen) {
  const inRack = name => nodeOf(name)?.rack === rack && name;
  const isOther = run => chosen && run.name !== chosen.name && "other";
  const nodes = runs(pieces, range => range.replicas.find(inRack)).map(run => {
    const kind = kindOf(nodeOf(run.name));
    const isBold = kind !== "up";
    const room = wide(band, run);
    const more = isBold ? wordOf(nodeOf(run.name)) : `${count(nodeOf(run.name).load_per_second)}/s`;
    const name = textWidth(ring, run.name, isBold);
    const both = name + 5 + textWidth(ring, more, isBold);
    return h`${
      name < room &&
      h`<text x="${x(band, run.start)}" y="${y + 12}" class="${STYLES[kind]}">
        <tspan class="link" data-node="${run.name}">${run.name}</tspan>${
          both < room && h`<tspan class="${!isBold && "dim"}" dx="5">${more}</tspan>`
        }</text>`
    }
      <path class="replica ${kind} ${isOther(run)}" d="M${x(band, run.start)} ${y + 25.5}h${room}"/>`;
  });
  const primaries = isWorking =>
    runs(pieces, range => isUsable(range) === isWorking && inRack(range.leader)).map(
      run =>
        h`<rect class="${isWorking ? "primary" : "hollow"} ${isOther(run)}" x="${x(band, run.start)}" y="${y + 16}"
      width="${wide(band, run)}" height="19"/>`,
    );
  return [nodes, primaries(true), primaries(false)];
}

/** What the racks come to, for every part of the ring. */
const supplyRow = ({ pieces, dc, ...band }, y) =>
  runs(pieces, range => supply(dc, range)).map(run => {
    const [kind, short, ...long] = run.name.split(":");
    const text = [long.join(":"), short].find(text => textWidth(ring, text, kind !== "up") < wide(band, run));
    return h`<path class="supply ${kind}" d="M${x(band, run.start)} ${y + 5}h${wide(band, run)}"/>
    <text x="${x(band, run.start)}" y="${y + 21}" class="${STYLES[kind] || "dim"}">${text}</text>`;
  });

// ---- below it: the replicas of the chosen position, or how to read the picture -------------------------------------

function drawReplicas() {
  const spot = at();
  const ofKey = over == null && key;
  const spoken = [];
  replicas.ariaLive = ofKey ? "polite" : "off"; // what arrow keys choose is read from the slider
  if (spot == null) {
    Object.assign(ring, { ariaValueNow: 0, ariaValueText: "None chosen" });
    return put(
      replicas,
      h`<p class="soft">Each row is a rack, which has one replica of every key. A key has one position from
      left to right. The thick bar there is its primary, which orders its writes; thin bars are the other replicas.
      Type a key, or point at the picture.</p>`,
    );
  }
  const lists = page.doc.datacenters.map(dc => {
    const range = dc.ranges.find(each => holds(each, spot));
    if (!range) return null;
    spoken.push(
      `${dc.name}: ${range.leader ? `primary ${range.leader}` : "no primary"}, ${range.serving} of ${range.replicas.length} serving`,
    );
    return replicaList(dc, range);
  });
  put(
    replicas,
    h`<p><b>${ofKey || `${capital(unit())} ${spot}`}</b><br><span class="soft">${ofKey && `${unit()} ${spot}`}</span></p>${lists}`,
  );
  Object.assign(ring, {
    ariaValueMax: page.doc.cluster.ring_size - 1,
    ariaValueNow: spot,
    ariaValueText: `${unit()} ${spot}. ${spoken.join(". ")}`,
  });
}

function replicaList(dc, range) {
  const order = range.replicas.toSorted((a, b) => (b === range.leader) - (a === range.leader));
  const items = order.map(name => {
    const kind = kindOf(nodeOf(name));
    const role = name === range.leader ? "primary" : kind === "up" ? "replica" : wordOf(nodeOf(name));
    return h`<li class="${kind}">${glyph(kind)} ${link(name)} ${role}</li>`;
  });
  const { read_replicas_needed: reads, write_replicas_needed: writes } = dc;
  const need = reads === writes ? `${reads} needed` : `reads need ${reads}, writes ${writes}`;
  return h`<div><ol role="list" aria-label="Replicas in ${dc.name}">${items}</ol>
    <span class="soft">${dc.name}: ${range.serving} of ${range.replicas.length} serving, ${need}</span></div>`;
}

// ---- mouse and keys ---------------------------------------------------------------------------------------------

/** The position on the ring under the mouse. */
function under(event) {
  const box = ring.getBoundingClientRect();
  const y = event.clientY - box.top;
  const band = bands.findLast(each => y >= each.top - TITLE) ?? bands[0];
  const part = Math.min(0.99999, Math.max(0, (event.clientX - box.left - band.edge) / band.width));
  const spot = Math.floor(part * page.doc.cluster.ring_size);
  const piece = band.pieces.find(each => spot < each.end);
  return piece ? piece.range.first + spot - piece.start : null;
}

export function point(event) {
  over = event.type === "pointermove" && event.pointerType === "mouse" ? under(event) : null;
}

/** Choose the position that was clicked; or go to the node whose name was. */
export function pick(event) {
  const name = event.target.dataset.node; // no link: a slider has no links in it, and the table of nodes has them
  if (name) location.hash = `node=${encodeURIComponent(name)}`;
  else choose(under(event));
}

/** Walk to the next or the previous range; false for a key that does not. */
export function walk(event) {
  const starts = [...new Set(bands.flatMap(band => band.dc.ranges.map(range => range.first)))].sort(
    (a, b) => a - b,
  );
  const from = place ?? -1;
  const next = starts.find(start => start > from) ?? from;
  const previous = starts.findLast(start => start < from) ?? starts[0];
  const to = {
    ArrowRight: next,
    ArrowUp: next,
    ArrowLeft: previous,
    ArrowDown: previous,
    Home: starts[0],
    End: starts.at(-1),
    Escape: null,
  }[event.key];
  if (to === undefined) return false;
  event.preventDefault();
  choose(to);
  return true;
}
