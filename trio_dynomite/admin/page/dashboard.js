// The dashboard: asks the node for the cluster's document again and again, and draws all of the page from it.

import { chosen, page, parameter } from "./cluster.js";
import { drawLoad, readChart } from "./charts.js";
import { drawDatacenters, drawLists, drawNodes, sortBy } from "./lists.js";
import { choose, drawRing, pick, point, walk } from "./ring.js";
import { drawVerdict, toggleProblems } from "./verdict.js";
import { h, put } from "./text.js";
import { form, get, keep } from "./token.js";

const PERIOD_MS = 2000;
const HIDDEN_PERIOD_MS = 30000;

const $ = id => document.getElementById(id);

function draw() {
  if (!page.doc) return;
  const node = chosen();
  $("main").hidden = false;
  $("nodes").hidden = !!node;
  drawVerdict(node);
  drawRing(node);
  drawLoad(node);
  drawLists(node?.name);
  drawDatacenters();
  if (!node) drawNodes();
  put($("foot"), h`trio-dynomite ${page.doc.cluster.version}`);
}

// ---- asking -----------------------------------------------------------------------------------------------------

let timer = 0;
let isAsking = false;

async function ask() {
  if (isAsking || page.isPaused || page.isSaved) return;
  isAsking = true;
  clearTimeout(timer);
  try {
    const reply = await get("api/cluster");
    if (reply.status === 401) return lock();
    if (!reply.ok) throw new Error(`It answers ${reply.status} ${reply.statusText}.`);
    const doc = await reply.json();
    if (!page.isPaused && !page.isSaved) show(doc); // it may have been paused meanwhile
    page.isFailing = false;
  } catch (error) {
    page.isFailing = true;
    if (!page.doc) put($("verdict"), h`<h1>This node does not answer.</h1><p>${error.message}</p>`);
  }
  isAsking = false;
  timer = setTimeout(ask, document.hidden ? HIDDEN_PERIOD_MS : PERIOD_MS);
  draw();
}

/** Ask for a token, and for nothing else until there is one. */
function lock() {
  isAsking = false;
  page.doc = null;
  $("main").hidden = true;
  put($("verdict"), form());
}

function show(doc) {
  const before = page.doc;
  const isUpgraded =
    before?.answered_by === doc.answered_by && before.cluster.version !== doc.cluster.version;
  if (isUpgraded) location.reload(); // the node has another page, too
  Object.assign(page, { doc, heard: performance.now() });
  if (!before && parameter("key")) find(parameter("key"));
}

async function openFile(file) {
  try {
    const doc = JSON.parse(await file.text());
    if (!doc.datacenters || !doc.nodes) throw new Error("no nodes in it");
    Object.assign(page, { doc, isSaved: true });
    draw();
  } catch (error) {
    put($("foot"), h`<b class="down">${file.name} is not a document of api/cluster: ${error.message}</b>`);
  }
}

// ---- finding a key ----------------------------------------------------------------------------------------------

async function find(key) {
  $("key").value = key;
  let position = null;
  if (key)
    try {
      const reply = await get(`api/where?key=${encodeURIComponent(key)}`);
      position = reply.ok ? (await reply.json()).position : null;
    } catch {
      /* the headline says that the node does not answer */
    }
  if (key !== $("key").value) return; // a newer one is being asked for
  choose(position, key);
  drawRing(chosen());
}

$("key").addEventListener("input", () => find($("key").value));
$("find").addEventListener("submit", event => {
  event.preventDefault();
  history.replaceState(null, "", `#key=${encodeURIComponent($("key").value)}`);
});

// ---- mouse and keys ---------------------------------------------------------------------------------------------

const drawPlace = () => drawRing(chosen());
for (const type of ["pointermove", "pointerleave"]) {
  $("ring").addEventListener(type, event => {
    point(event);
    drawPlace();
  });
  $("load").addEventListener(type, event => {
    readChart(event);
    drawLoad(chosen());
  });
}
$("ring").addEventListener("click", event => {
  $("key").value = "";
  pick(event);
  drawPlace();
});
$("ring").addEventListener("keydown", event => {
  if (!walk(event)) return;
  $("key").value = "";
  drawPlace();
});
$("load").addEventListener("keydown", event => {
  if (readChart(event)) drawLoad(chosen());
});
$("live").addEventListener("click", () => {
  page.isPaused = !page.isPaused && !page.isSaved;
  page.isSaved = false;
  draw();
  ask();
});
$("verdict").addEventListener("click", event => {
  if (event.target.id !== "more") return;
  toggleProblems();
  draw();
});
$("verdict").addEventListener("submit", event => {
  event.preventDefault();
  keep($("token").value);
  ask();
});
$("nodes").addEventListener("click", event => {
  const column = event.target.closest("[data-sort]")?.dataset.sort;
  if (!column) return;
  sortBy(column);
  drawNodes();
});
addEventListener("keydown", event => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target === $("key")) return;
  event.preventDefault();
  $("key").focus();
});
addEventListener("hashchange", () => {
  if (!page.doc) return;
  if (parameter("key")) find(parameter("key"));
  draw();
  if (parameter("key")) return;
  scrollTo(0, 0);
  $("answer").focus({ preventScroll: true }); // so that a screen reader reads whose page it is now
});
addEventListener("resize", draw);
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) ask();
});

// A document that was saved can be opened, for instance one of the night when it happened.
$("open").addEventListener("click", () => $("file").click());
$("file").addEventListener("change", () => openFile($("file").files[0]));
addEventListener("dragover", event => event.preventDefault());
addEventListener("drop", event => {
  event.preventDefault();
  if (event.dataTransfer.files.length) openFile(event.dataTransfer.files[0]);
});

// ---- light or dark ----------------------------------------------------------------------------------------------

const root = document.documentElement;
let kept = {}; // what the browser remembers, where it may
try {
  kept = localStorage;
} catch {
  /* then it does not */
}
root.dataset.theme = kept.theme ?? "";
$("theme").addEventListener("click", () => {
  const isDark = root.dataset.theme
    ? root.dataset.theme === "dark"
    : matchMedia("(prefers-color-scheme: dark)").matches;
  root.dataset.theme = kept.theme = isDark ? "light" : "dark";
});

ask();
