// @ts-check
// Numbers the lines of the policy editor, and lets a problem lead to its line. The page works without this file.
"use strict";

/**
 * @param {HTMLTextAreaElement} text
 * @param {HTMLElement} numbers
 */
function numberLines(text, numbers) {
  let shown = 0;
  function update() {
    const lines = text.value.split("\n").length;
    if (lines !== shown) numbers.textContent = Array.from({ length: lines }, (_, i) => i + 1).join("\n");
    shown = lines;
    numbers.scrollTop = text.scrollTop;
  }
  text.addEventListener("input", update);
  text.addEventListener("scroll", () => (numbers.scrollTop = text.scrollTop));
  addEventListener("pageshow", update);
  numbers.hidden = false;
  update();
}

/**
 * @param {HTMLTextAreaElement} text
 * @param {number} line counts from 1
 */
function selectLine(text, line) {
  const lines = text.value.split("\n");
  const start = lines.slice(0, line - 1).reduce((sum, before) => sum + before.length + 1, 0);
  text.focus();
  text.setSelectionRange(start, start + (lines[line - 1] || "").length);
  text.scrollTop = (line - 3) * parseFloat(getComputedStyle(text).lineHeight);
}

const editor = document.getElementById("text");
if (editor instanceof HTMLTextAreaElement) {
  numberLines(editor, /** @type {HTMLElement} */ (editor.previousElementSibling));
  for (const link of document.querySelectorAll("a[data-line]")) {
    link.addEventListener("click", (event) => {
      event.preventDefault();
      selectLine(editor, Number(link.getAttribute("data-line")));
    });
  }
}
