// @ts-check
// Keeps the live regions of a page up to date from one event stream. The page works without this file.
"use strict";

/** A stream that is silent for so many milliseconds counts as lost. The node sends a beat at least every 6 s. */
const SILENCE = 12000;
/** Milliseconds between two attempts to reach a lost node. */
const RETRY = 2000;

/**
 * Makes a node like another in place, so that focus, scroll position and open tables stay.
 * @param {ChildNode} have
 * @param {ChildNode} want
 */
function morph(have, want) {
  if (have.nodeName !== want.nodeName) {
    have.replaceWith(want);
  } else if (have instanceof Element && want instanceof Element) {
    for (const name of have.getAttributeNames()) {
      if (name !== "open" && !want.hasAttribute(name)) have.removeAttribute(name);
    }
    for (const { name, value } of want.attributes) {
      if (name !== "open" && have.getAttribute(name) !== value) have.setAttribute(name, value);
    }
    const had = [...have.childNodes];
    const wanted = [...want.childNodes];
    wanted.forEach((child, i) => (i < had.length ? morph(had[i], child) : have.append(child)));
    had.slice(wanted.length).forEach((child) => child.remove());
  } else if (have.nodeValue !== want.nodeValue) {
    have.nodeValue = want.nodeValue;
  }
}

/**
 * Returns the node of an update that morph would put in the place of a node of a region.
 * @param {Node} node
 * @param {Element} region
 * @param {Element} update
 * @returns {Node | undefined}
 */
function successor(node, region, update) {
  if (node === region || !node.parentNode) return update;
  const parent = successor(node.parentNode, region, update);
  return parent && parent.childNodes[[...node.parentNode.childNodes].findIndex((child) => child === node)];
}

/**
 * Reports whether an update has to wait, since it could change selected text or the control that the keyboard is on.
 * @param {Element} region
 * @param {Element} update
 * @returns {boolean}
 */
function disturbs(region, update) {
  const selection = getSelection();
  if (selection && !selection.isCollapsed && region.contains(selection.anchorNode)) return true;
  const control = region.querySelector(":is(a, button):is(:focus-visible, :active), :is(summary, [tabindex]):focus-visible");
  if (!control) return false;
  const held = control.closest("form") || control;
  const next = successor(held, region, update);
  return !next || (control.matches("a, button") ? !next.isEqualNode(held) : next.nodeName !== held.nodeName);
}

/**
 * Follows the page's stream.
 * @param {HTMLElement} state shows live, paused or lost
 * @param {HTMLElement} pause the button
 * @param {HTMLElement} lost the notice of a lost node
 */
function follow(state, pause, lost) {
  /** @type {Map<string, Element>} the regions that have come and are not shown yet */
  const waiting = new Map();
  /** @type {EventSource | undefined} */
  let source;
  let timer = 0;
  let paused = false;

  /** @param {"live" | "paused" | "lost"} word */
  function show(word) {
    if (state.dataset.state !== word) state.textContent = state.dataset.state = word;
    lost.hidden = word !== "lost";
  }

  function close() {
    clearTimeout(timer);
    if (source) source.close();
  }

  function fail() {
    close();
    show("lost");
    timer = setTimeout(open, RETRY);
  }

  /** @param {MessageEvent<string>} event */
  function receive(event) {
    const holder = document.createElement("template");
    holder.innerHTML = event.data; // the node has escaped it, and the content policy allows no inline script
    const region = holder.content.firstElementChild;
    if (region) waiting.set(region.id, region);
  }

  function beat() {
    clearTimeout(timer);
    timer = setTimeout(fail, SILENCE);
    show("live");
    for (const [id, region] of waiting) {
      const shown = document.getElementById(id);
      if (shown && !disturbs(shown, region)) {
        morph(shown, region);
        waiting.delete(id);
      }
    }
  }

  // A browser has six connections to a node, so hidden tabs and pages that were left give theirs back.
  function open() {
    close();
    if (paused || document.hidden) return;
    source = new EventSource(location.pathname + location.search);
    source.addEventListener("region", receive);
    source.addEventListener("beat", beat);
    source.addEventListener("error", fail);
    timer = setTimeout(fail, SILENCE);
  }

  pause.addEventListener("click", () => {
    paused = !paused;
    pause.textContent = paused ? "Resume" : "Pause";
    show(paused ? "paused" : "live");
    open();
  });
  document.addEventListener("visibilitychange", open);
  addEventListener("pageshow", open);
  addEventListener("pagehide", close);
}

const live = document.querySelector(".live");
if (live instanceof HTMLElement) {
  const [state, pause] = /** @type {HTMLElement[]} */ ([...live.children]);
  live.hidden = false;
  follow(state, pause, /** @type {HTMLElement} */ (document.getElementById("lost")));
}
