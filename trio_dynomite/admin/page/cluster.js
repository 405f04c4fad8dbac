// What the page knows: the newest document, when it came, and what both say of nodes.

import { h, span } from "./text.js";

/** An age in seconds from which on an answer is old, if no newer one can be had. */
const OLD_S = 5;

export const page = {
  doc: null,
  heard: 0, // when it came, by `performance.now`
  isFailing: false, // the newest question had no answer
  isPaused: false,
  isSaved: false, // the document came out of a file
};

const age = () => (performance.now() - page.heard) / 1e3;

/** Why the page speaks of the past: "saved", "paused", "lost"; "" while it is live. */
export function past() {
  if (page.isSaved) return "saved";
  if (page.isPaused) return "paused";
  return page.isFailing && age() > OLD_S ? "lost" : "";
}

/** The time that the page shows. */
export const now = () => page.doc.time + (past() ? 0 : age());
export const ago = seconds => span(now() - seconds);
export const silence = () => span(age());

/** 02:11:56; with the date when that was long ago. */
export function clock(seconds) {
  if (seconds == null) return "an unknown time";
  const text = new Date(seconds * 1e3).toISOString();
  return page.doc.time - seconds > 72000 ? text.slice(5, 16).replace("T", " ") : text.slice(11, 19);
}

let index = {};

/** A node by its name; undefined for a name that is none. */
export function nodeOf(name) {
  if (index.doc !== page.doc)
    index = { doc: page.doc, nodes: new Map(page.doc.nodes.map(node => [node.name, node])) };
  return index.nodes.get(name);
}

/** The node that the address names: `#node=NAME`. */
export const chosen = () => nodeOf(parameter("node"));
export const parameter = name => new URLSearchParams(location.hash.slice(1)).get(name);

const WORDS = {
  INIT: "starting",
  WRITES_ONLY: "syncing",
  RESUMING: "syncing",
  JOINING: "joining",
  STANDBY: "drained",
};

/** How a node is drawn: "up", "busy" or "down". */
export function kindOf(node) {
  if (!node || node.liveness === "down") return "down";
  return node.liveness === "up" && node.state === "NORMAL" ? "up" : "busy";
}

/** A figure that says how a node is now; what a node did that is down says nothing. */
export const figureOf = (node, field) => (node.liveness === "down" ? null : node[field]);

export function wordOf(node) {
  if (!node) return "unknown";
  if (node.liveness !== "up") return node.liveness === "down" ? "down" : "not answering";
  return node.clock_is_off ? "clock is off" : (WORDS[node.state] ?? "serving");
}

/** The address of the dashboard that a node serves itself; null if it has none, or its port is unknown. */
export function homeOf(node) {
  const own = nodeOf(page.doc.answered_by);
  // This page may have come through another name of its machine, which the reader can reach.
  const isHere = node.host === own?.host && !page.isSaved;
  // Nodes do not announce their admin_tls_port. On other machines it is usually the same.
  const pagePort = Number(location.port || 443);
  const isTlsPort = location.protocol === "https:" && pagePort !== own?.admin_port && !page.isSaved;
  const port = isTlsPort ? !isHere && pagePort : node.admin_port;
  if (!port) return null;
  const host = isHere ? location.hostname : node.host.includes(":") ? `[${node.host}]` : node.host;
  return `${location.protocol}//${host}:${port}/`;
}

export const link = name => h`<a href="#node=${encodeURIComponent(name)}">${name}</a>`;

/** Text in which the names of nodes are links. */
export const linked = text =>
  text.split(/([\w-]+(?:\.[\w-]+)*)/).map(word => (nodeOf(word) ? link(word) : word));

/** The initial sync that a node is doing. */
export const syncOf = name => page.doc.work.find(job => job.kind === "warm_up" && job.node === name);

/** "41 s left". */
export const left = job =>
  job.remaining_seconds == null ? `for ${ago(job.began)}` : `${span(job.remaining_seconds)} left`;

const SHAPES = {
  up: h`<circle cx="8" cy="8" r="6.5" fill="currentColor"/>`,
  busy: h`<circle cx="8" cy="8" r="6" fill="none" stroke="currentColor" stroke-width="2"/>
    <path d="M8 2a6 6 0 0 1 0 12z" fill="currentColor"/>`,
  down: h`<path d="M2.5 2.5l11 11m0-11l-11 11" stroke="currentColor" stroke-width="3.4"/>`,
  pair: h`<path d="M1 5.2h12M9.6 1.6l3.6 3.6-3.6 3.6M15 11.4H3m3.4-3.6L2.8 11.4 6.4 15" fill="none"
    stroke="currentColor" stroke-width="2"/>`,
};

/** A state as a shape, for those who do not see its colour. */
export const glyph = kind =>
  h`<svg class="glyph" viewBox="0 0 16 16" aria-hidden="true">${SHAPES[kind]}</svg>`;
