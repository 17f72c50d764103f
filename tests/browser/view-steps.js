// The view layer by itself: templates, redraws and hooks.
"use strict";

const assert = require("node:assert/strict");
const { HOSTILE } = require("./seed");

/**
 * Runs `trial` in the page, and compares its result. It gets the exports of view.js, an empty element `box`, `draw`,
 * which renders into that, and `settle`, which waits for the redraw after a change of state.
 */
async function check({ page }, trial, expected) {
  const tools = await page.evaluateHandle(async (hostile) => {
    const view = await import("./lib/view.js");
    const box = document.body.appendChild(document.createElement("div"));
    const settle = () => new Promise((resolve) => setTimeout(resolve));
    return { ...view, box, settle, hostile, draw: (value) => view.render(value, box) };
  }, HOSTILE);
  assert.deepEqual(await tools.evaluate(trial), expected);
  await tools.evaluate(({ box, draw }) => {
    draw(null);
    box.remove();
  });
}

exports.templates = async (browser) => {
  await browser.visit("nowhere");
  await browser.see("No such page");
  await check(
    browser,
    ({ html, draw, box }) => {
      const Call = ({ children, ...attributes }) => children(attributes);
      return [
        html`<p class="a ${1} > ${2}" id=${"b"} hidden ...${{ id: "c", lang: "en" }} />`,
        html`<input required=${false} title=${null} aria-busy=${false} spellcheck=${false} disabled=${true} />`,
        html`${0}${null}${undefined}${false}${true}${""}${["a", ["b"]]}`,
        html`
          <p>
            <b>a</b>
            <i>b</i>
          </p>
        `,
        html`<${Call} key="own" ...${{ key: "data" }}>${({ key }) => key}<//>`,
        html`<svg viewBox="0 0 1 1"><${Call}>${() => html`<path />`}<//></svg>`,
      ]
        .map((value) => {
          draw(null);
          draw(value);
          return box.innerHTML;
        })
        .concat(box.querySelector("path") instanceof SVGPathElement);
    },
    [
      '<p class="a 1 &gt; 2" id="c" hidden="" lang="en"></p>',
      '<input aria-busy="false" spellcheck="false" disabled="">',
      "0ab",
      "<p><b>a</b> <i>b</i></p>",
      "data",
      '<svg viewBox="0 0 1 1"><path></path></svg>',
      true,
    ],
  );
};

exports.brokenTemplates = (browser) =>
  check(
    browser,
    // Under another name, Prettier leaves the mistakes as they are.
    ({ html: broken }) =>
      [() => broken`<p>`, () => broken`<p></b>`, () => broken`</p>`, () => broken`<p id=a />`].map((make) => {
        try {
          return make();
        } catch (error) {
          return error.message;
        }
      }),
    [
      'a template lacks </p> before ""',
      'a template lacks </p> before "</b>"',
      'a template lacks the end before "</p>"',
      'a template lacks a value in double quotes before "a />"',
    ],
  );

exports.valuesAreText = (browser) =>
  check(
    browser,
    ({ html, draw, box, hostile }) => {
      const lookalike = JSON.parse(JSON.stringify(html`<b>bold</b>`));
      draw(html`<p title=${hostile} class="a ${hostile}" ...${{ innerHTML: hostile }}>${hostile}${lookalike}</p>`);
      const { title, className, textContent } = box.firstChild;
      return [box.querySelectorAll("*").length, title, className, textContent];
    },
    [1, HOSTILE, `a ${HOSTILE}`, HOSTILE],
  );

exports.valuesNeverRun = (browser) =>
  check(
    browser,
    ({ html }) => {
      const foreign = ["javascript:a", " JaVa\tscript:a", "data:,a", "//a.invalid", "\\\\a.invalid", "http:a", ["#"]];
      const attempts = {
        view: () => html`<a href="#/topics/a?b=c:d" />`,
        file: () => html`<img src="icon.svg" />`,
        ...foreign.map((address) => () => html`<a href=${address} />`),
        joined: () => html`<a href="java${"script:a"}" />`,
        capitals: () => html`<a ...${{ HREF: "javascript:a" }} />`,
        form: () => html`<form action=${"javascript:a"} />`,
        handler: () => html`<p onClick=${"a()"} />`,
        spreadHandler: () => html`<p ...${{ ONCLICK: "a()" }} />`,
        name: () => html`<p ...${{ "xlink:href": "a" }} />`,
        style: () => html`<p style=${"color: red"} />`,
        script: () => html`<${"script"}>a()<//>`,
        frame: () => html`<${"IFRAME"} srcdoc="a" />`,
        strings: () => html(["<b>a</b>"]),
      };
      return Object.keys(attempts).filter((name) => {
        try {
          return attempts[name]();
        } catch {
          return false;
        }
      });
    },
    ["view", "file"],
  );

exports.attributesFollow = (browser) =>
  check(
    browser,
    ({ html, draw, box }) => {
      const clicks = [];
      const states = [
        { title: "a", style: { top: "1px", left: "2px" }, onClick: () => clicks.push("first") },
        { style: { top: "3px" }, onClick: () => clicks.push("second") },
        {},
      ].map((attributes) => {
        draw(html`<p ...${attributes} />`);
        box.firstChild.click();
        return [box.firstChild.getAttribute("title"), box.firstChild.style.cssText];
      });
      return [...states, clicks];
    },
    [
      ["a", "top: 1px; left: 2px;"],
      [null, "top: 3px;"],
      [null, ""],
      ["first", "second"],
    ],
  );

exports.fieldsFollow = (browser) =>
  check(
    browser,
    ({ html, draw, box }) => {
      const form = (choice) => html`
        <select value=${choice}>
          ${["a", choice].map((option) => html`<option value=${option} />`)}
        </select>
        <input value="150" type="range" max="200" />
        <input type="checkbox" checked=${false} />
        <input defaultValue=${choice} />
      `;
      draw(form("b"));
      const [select, slider, checkbox, free] = box.children;
      const first = [select.value, slider.value, free.value];
      checkbox.click();
      free.value = "typed";
      draw(form("c"));
      return [...first, select.value, checkbox.checked, free.value];
    },
    ["b", "150", "b", "c", false, "typed"],
  );

/** A list changes to every order of every choice of four keys. The focus is in the row "a", at each position. */
exports.keysKeepNodes = (browser) =>
  check(
    browser,
    ({ html, draw, box }) => {
      const orders = (keys) => [
        [],
        ...keys.flatMap((key) => orders(keys.filter((other) => other !== key)).map((rest) => [key, ...rest])),
      ];
      const Row = ({ name }) => html`<input name=${name} />${name}`;
      const list = (keys) => html`(${keys.map((key) => html`<${Row} key=${key} name=${key} />`)})`;
      const fields = () => new Map([...box.children].map((field) => [field.name, field]));
      const all = orders(["a", "b", "c", "d"]);
      const starts = ["", "bc", "abcd", "bacd", "bcad", "bcda"].map((keys) => [...keys]);
      const wrong = [];
      for (const [from, to] of starts.flatMap((from) => all.map((to) => [from, to]))) {
        draw(list(from));
        const before = fields();
        before.get("a")?.focus({ preventScroll: true });
        draw(list(to));
        const after = fields();
        const kept = to.filter((key) => before.has(key));
        const isRight =
          box.textContent === `(${to.join("")})` &&
          [...after.keys()].join() === to.join() &&
          kept.every((key) => after.get(key) === before.get(key)) &&
          (!kept.includes("a") || document.activeElement === before.get("a"));
        if (!isRight) wrong.push(`${from} to ${to}`);
      }
      draw(list(["a", "a", "b"]));
      draw(list(["b", "a", "a"]));
      return [all.length, wrong, box.textContent];
    },
    [65, [], "(baa)"],
  );

exports.redrawsKeepTheUsersPlace = (browser) =>
  check(
    browser,
    ({ html, draw, box }) => {
      const view = (notice, key) => html`
        ${notice && html`<p>${notice}</p>`}
        <div style=${{ height: "20px", overflow: "auto" }}><pre style=${{ height: "200px" }}>${notice}</pre></div>
        <label><input key=${key} /></label>
      `;
      draw(view(null, 0));
      const [scroller, field] = box.querySelectorAll("div, input");
      field.focus();
      field.value = "typed";
      field.setSelectionRange(1, 3);
      scroller.scrollTop = 50;
      for (const notice of ["a", null, "b"]) draw(view(notice, 0));
      const { value, selectionStart, selectionEnd } = document.activeElement;
      draw(view("b", 1));
      return [value, selectionStart, selectionEnd, scroller.scrollTop, box.querySelector("input").value];
    },
    ["typed", 1, 3, 50, ""],
  );

exports.stateAndEffects = (browser) =>
  check(
    browser,
    async ({ html, draw, box, settle, useEffect, useMemo, useRef, useState }) => {
      const [log, set] = [[], {}];
      function Inner({ outer }) {
        const [inner, setInner] = useState(() => 0);
        const element = useRef();
        set.inner = setInner;
        log.push(`draw ${outer} ${inner}`);
        useMemo(() => log.push("memo"), [outer]);
        useEffect(() => {
          log.push(`start ${element.current.isConnected}`);
          return () => log.push(`stop ${element.current.isConnected}`);
        }, [outer]);
        return html`<b ref=${element}>${inner}</b>${inner === 2 && "!"}`;
      }
      function Outer() {
        const [outer, setOuter] = useState("a");
        set.outer = setOuter;
        return html`(${outer && html`<${Inner} outer=${outer} />`})`;
      }
      const add = () => set.inner((inner) => inner + 1);
      const changes = [
        () => draw(html`<${Outer} />`),
        () => [add(), add()],
        () => set.inner(2),
        () => [add(), set.outer("b")],
        () => [add(), set.outer(null)],
        add,
      ];
      const seen = [];
      for (const change of changes) {
        change();
        await settle();
        seen.push([box.textContent, ...log.splice(0)]);
      }
      return seen;
    },
    [
      ["(0)", "draw a 0", "memo", "start true"],
      ["(2!)", "draw a 2"],
      ["(2!)"],
      ["(3)", "draw b 3", "memo", "stop true", "start true"],
      ["()", "stop true"],
      ["()"],
    ],
  );

exports.failuresStayInside = (browser) => {
  browser.expected = /on purpose/;
  return check(
    browser,
    async ({ html, draw, box, settle, useEffect, useFailure }) => {
      const fail = (where) => {
        throw new Error(`on purpose in ${where}`);
      };
      let stopped = 0;
      const Guard = ({ children }) => useFailure()?.message ?? children;
      const Sound = () => useEffect(() => () => stopped++, []);
      const BadDraw = () => fail("a draw");
      const BadEffect = () => useEffect(() => fail("an effect"), []);
      const guarded = (Bad) => html`<${Guard}><${Sound} /><${Bad} /><//>`;
      draw(html`${guarded(BadDraw)}, ${guarded(BadEffect)}, ${guarded(Sound)}fine`);
      await settle();
      return [box.textContent, stopped];
    },
    ["on purpose in a draw, on purpose in an effect, fine", 2],
  );
};
