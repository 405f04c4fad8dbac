// The token that reading may need. It is typed once, and kept while this tab is open.

import { h } from "./text.js";

const TIMEOUT_MS = 4000;

let kept = {}; // what the browser remembers, where it may
try {
  kept = sessionStorage;
} catch {
  /* then it does not */
}

/** A header has one byte for each character, and the node expects UTF-8. */
const utf8 = text => String.fromCharCode(...new TextEncoder().encode(text));

/** What the node answers. */
export const get = path =>
  fetch(path, {
    headers: kept.token ? { Authorization: `Bearer ${utf8(kept.token)}` } : {},
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });

/** A form to type the token in. */
export const form = () => h`<div><h1>Enter a token to see this cluster.</h1>
  <form id="login"><label for="token">Token</label>
  <input id="token" type="password" required autocomplete="current-password"><button>Show</button></form>
  <p>${kept.token ? "The node does not accept this token." : "It is in the configuration, as admin.token or in admin.tokens."}</p></div>`;

/** Use what was typed. */
export function keep(token) {
  kept.token = token.trim();
}
