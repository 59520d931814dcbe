// The rules of WCAG 2.2 AA that can be judged from a page's elements and computed styles. The value of this file is
// a function of the names of rules, which returns findings as "rule: what". Names of controls are judged in Go, from
// the browser's accessibility tree.
"use strict";
((...chosen) => {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const visible = (e) => e.checkVisibility({ visibilityProperty: true });
  const shown = (selector) => all(selector).filter(visible);
  const tell = (e) => e.outerHTML.replace(/\s+/g, " ").slice(0, 140);
  const CONTROLS = "a[href], button:enabled, input:enabled, select:enabled, textarea:enabled, summary";

  /** Returns the text nodes that are shown. */
  function texts() {
    const found = [];
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      if (walker.currentNode.data.trim() && visible(walker.currentNode.parentElement)) found.push(walker.currentNode);
    }
    return found;
  }

  /** Returns red, green, blue and alpha of a computed colour, each from 0 to 1. */
  function parse(colour) {
    if (!/^(rgba?\(|color\(srgb )/.test(colour)) throw new Error(`cannot read the colour ${colour}`);
    const [r, g, b, alpha = 1] = colour.match(/[\d.]+(e-?\d+)?/g).map(Number);
    return [...[r, g, b].map((v) => (colour.startsWith("rgb") ? v / 255 : v)), alpha];
  }

  /** Returns the colour on the screen of one that is painted in an element, over all backgrounds. */
  function painted(colour, element) {
    let [r, g, b, alpha] = colour;
    let sum = [r * alpha, g * alpha, b * alpha, alpha];
    for (let e = element; e; e = e.parentElement) {
      const style = getComputedStyle(e);
      [r, g, b, alpha] = parse(style.backgroundColor);
      const rest = (1 - sum[3]) * alpha;
      sum = [r, g, b, 1].map((v, i) => (sum[i] + v * rest) * style.opacity);
    }
    const canvas = matchMedia("(prefers-color-scheme: dark)").matches && all("meta[name=color-scheme]").length ? 0.07 : 1;
    return sum.slice(0, 3).map((v) => v + canvas * (1 - sum[3]));
  }

  function luminance(colour) {
    const [r, g, b] = colour.map((v) => (v <= 0.04045 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  }

  /** Returns the contrast of a computed colour with the background of an element. */
  function contrast(colour, e) {
    const both = [parse(colour), [0, 0, 0, 0]].map((c) => luminance(painted(c, e)) + 0.05);
    return Math.max(...both) / Math.min(...both);
  }

  /** Reports whether a link is part of a sentence. */
  const inText = (e) =>
    getComputedStyle(e).display === "inline" && [...e.parentElement.childNodes].some((n) => n instanceof Text && /\w/.test(n.data));

  const rules = {
    // 1.4.3
    *contrast() {
      const holders = new Set([...texts().map((n) => n.parentElement), ...shown("input, select, textarea")]);
      const styled = [...[...holders].map((e) => [e]), ...shown("[placeholder]").map((e) => [e, "::placeholder"])];
      for (const [e, pseudo] of styled.filter(([e]) => !e.closest(":disabled"))) {
        const style = getComputedStyle(e, pseudo);
        const large = parseFloat(style.fontSize) >= (style.fontWeight >= 700 ? 18.66 : 24);
        const ratio = contrast(e instanceof SVGElement ? style.fill : style.color, e);
        if (ratio < (large ? 3 : 4.5)) yield `${ratio.toFixed(2)} of ${tell(e)}`;
      }
    },
    // 1.4.11
    *edges() {
      for (const e of shown("input:enabled:not([type=checkbox], [type=radio]), select:enabled, textarea:enabled")) {
        const style = getComputedStyle(e);
        if (!parseFloat(style.borderBottomWidth) || contrast(style.borderBottomColor, e.parentElement) < 3) yield tell(e);
      }
      for (const e of shown("svg[role=img] .line")) {
        if (contrast(getComputedStyle(e).stroke, e) < 3) yield tell(e);
      }
    },
    // 1.4.1
    *links() {
      for (const e of shown("a[href]").filter(inText)) {
        if (getComputedStyle(e).textDecorationLine === "none") yield `only colour tells it from its sentence: ${tell(e)}`;
      }
    },
    // 2.4.2, 3.1.1
    *document() {
      if (!document.title.trim()) yield "no title";
      if (!document.documentElement.lang) yield "no language";
    },
    // 1.3.1, 2.4.6
    *headings() {
      if (shown("h1").length !== 1) yield `${shown("h1").length} of h1`;
      let level = 0;
      for (const e of shown("h1, h2, h3, h4, h5, h6")) {
        if (Number(e.tagName[1]) > level + 1) yield `a level is left out before ${tell(e)}`;
        level = Number(e.tagName[1]);
      }
    },
    // 1.3.1, 2.4.1
    *landmarks() {
      if (shown("main").length !== 1) yield `${shown("main").length} of main`;
      const names = shown("nav").map((e) => e.getAttribute("aria-label"));
      if (new Set(names).size < names.length) yield `navigations of the same name: ${names}`;
      for (const { parentElement: e } of texts()) {
        if (!e.closest("main, header, nav, footer, aside, a[href^='#']")) yield `outside of all: ${tell(e)}`;
      }
    },
    // 1.3.1, 4.1.2
    *ids() {
      for (const e of all("[id]")) {
        if (document.getElementById(e.id) !== e) yield `${e.id} stands twice`;
      }
      for (const name of ["for", "aria-labelledby", "aria-describedby", "aria-controls"]) {
        for (const id of all(`[${name}]`).flatMap((e) => e.getAttribute(name).split(" "))) {
          if (!document.getElementById(id)) yield `${name} names ${id}, which is missing`;
        }
      }
    },
    // 1.3.1
    *tables() {
      for (const e of shown("table")) {
        if (!e.querySelector("th")) yield `no headers: ${tell(e)}`;
      }
      for (const e of shown("th")) {
        if (!e.scope || !e.textContent.trim()) yield `a header without scope or text: ${tell(e)}`;
      }
    },
    // 1.1.1: a chart is a drawing that is not hidden from screen readers.
    *charts() {
      for (const e of shown("svg, canvas").filter((e) => !e.closest("[aria-hidden=true]"))) {
        const home = document.getElementById(e.getAttribute("aria-details")) || e.closest("section, figure") || e;
        if (!home.querySelector("table td")) yield `no table beside ${tell(e)}`;
      }
    },
    // 2.4.3, 2.4.7, 2.4.11
    *focus() {
      const before = document.activeElement;
      for (const e of shown(`${CONTROLS}, [tabindex]`)) {
        if (e.tabIndex > 0 || (e.tabIndex < 0 && e.matches(CONTROLS))) yield `out of the order of Tab: ${tell(e)}`;
        e.focus({ focusVisible: true });
        const style = getComputedStyle(e);
        if (style.outlineStyle === "none" || !parseFloat(style.outlineWidth) || contrast(style.outlineColor, e.parentElement) < 3) {
          yield `no outline that can be seen: ${tell(e)}`;
        }
        const onTop = (box) => {
          const x = (Math.max(box.left, 0) + Math.min(box.right, innerWidth)) / 2;
          const y = (Math.max(box.top, 0) + Math.min(box.bottom, innerHeight)) / 2;
          return e.contains(document.elementFromPoint(x, y));
        };
        if (![...e.getClientRects()].some(onTop)) yield `covered or off the screen: ${tell(e)}`;
        e.blur();
      }
      document.body.tabIndex = -1; // if nothing had the focus, Tab starts at the top again
      before.focus();
      document.body.removeAttribute("tabindex");
    },
    // 2.5.8: a circle of 24 px around a small target touches no other target, and no other such circle.
    *targets() {
      const targets = shown(CONTROLS).map((e) => {
        const box = e.getBoundingClientRect();
        return { e, box, x: box.x + box.width / 2, y: box.y + box.height / 2, small: Math.min(box.width, box.height) < 23.95 };
      });
      const near = ({ x, y }, b) =>
        Math.hypot(Math.max(b.box.left - x, 0, x - b.box.right), Math.max(b.box.top - y, 0, y - b.box.bottom)) < 11.95 ||
        (b.small && Math.hypot(x - b.x, y - b.y) < 23.95);
      for (const a of targets.filter((a) => a.small && !inText(a.e))) {
        if (targets.some((b) => a !== b && near(a, b))) yield `${a.box.width.toFixed()} by ${a.box.height.toFixed()}: ${tell(a.e)}`;
      }
    },
    // 1.4.10
    *reflow() {
      const { scrollWidth, clientWidth } = document.documentElement;
      if (scrollWidth > clientWidth) {
        const e = shown("body *").find((e) => e.getBoundingClientRect().right > clientWidth && !e.closest(".scroll *"));
        yield `${scrollWidth} px in a window of ${clientWidth}: ${tell(e || document.body)}`;
      }
    },
  };

  const closed = all("details:not([open])");
  closed.forEach((e) => (e.open = true));
  const findings = (chosen.length ? chosen : Object.keys(rules)).flatMap((name) =>
    [...rules[name]()].slice(0, 3).map((what) => `${name}: ${what}`));
  closed.forEach((e) => (e.open = false));
  return findings;
});
