// The console's pages are complete without this module. It adds live updates, local times, the theme switch and tables for phones.

import { explainConfigs } from "./configs.js";
import { enterLocalTimes, localizeTimes } from "./times.js";

/** @typedef {{ageMs?: number, stale?: string}} Freshness */
/** @typedef {{target: string, mode?: "prepend" | "append", keep?: number, html: string, freshness?: Freshness}} Patch */

const silenceMaxMs = 9000; // after which the data is stale; the server sends an event every 5 seconds
const connectionDeadMs = 35000; // of silence; the server waits at most 30 seconds for the cluster
const retryMs = 3000;

/**
 * Changes one element of the page. The server has rendered and escaped the HTML.
 * @param {Patch} patch
 */
function apply(patch) {
  const target = document.getElementById(patch.target);
  if (!target) return;
  const parsed = document.createElement("template");
  parsed.innerHTML = patch.html;
  localizeTimes(parsed.content);
  if (patch.mode) {
    target[patch.mode](parsed.content);
    while (patch.keep && target.childElementCount > patch.keep) {
      (patch.mode === "prepend" ? target.lastElementChild : target.firstElementChild)?.remove();
    }
    return;
  }
  labelCells(parsed.content);
  update(target, parsed.content);
}

/**
 * Gives each cell the name of its column, which the style sheet shows on a narrow screen.
 * @param {ParentNode} root
 */
function labelCells(root) {
  for (const table of root.querySelectorAll("table")) {
    const names = [...table.querySelectorAll("thead th")].map((th) => th.textContent ?? "");
    for (const row of table.tBodies[0].rows) {
      let column = 0;
      for (const cell of row.cells) {
        if (cell.colSpan === 1 && !cell.textContent?.startsWith(`${names[column]} `)) cell.dataset.label = names[column];
        column += cell.colSpan;
      }
    }
  }
}

/** Reports whether the reader has selected text that an update would replace. */
function selecting() {
  const selection = getSelection();
  return Boolean(selection && !selection.isCollapsed && document.getElementById("live")?.contains(selection.anchorNode));
}

/**
 * Makes the children of an element equal to those of a model. Elements stay in place where possible, so that they keep
 * the focus and their scroll position.
 * @param {Element} element
 * @param {Element | DocumentFragment} model
 */
function update(element, model) {
  const have = [...element.childNodes];
  const want = [...model.childNodes];
  want.forEach((next, i) => {
    const node = have[i];
    if (!node) {
      element.append(next);
    } else if (node instanceof Element && next instanceof Element && node.tagName === next.tagName) {
      if (node instanceof HTMLDetailsElement) next.toggleAttribute("open", node.open);
      for (const name of node.getAttributeNames()) if (!next.hasAttribute(name)) node.removeAttribute(name);
      for (const { name, value } of next.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);
      update(node, next);
    } else if (!node.isEqualNode(next)) {
      node.replaceWith(next);
    }
  });
  for (const node of have.slice(want.length)) node.remove();
}

/**
 * Returns a function that measures the milliseconds since now. It takes the larger value of two clocks, because one can be
 * set back, and the other can stop while the computer sleeps.
 * @param {number} initial
 */
function stopwatch(initial = 0) {
  const [wall, steady] = [Date.now(), performance.now()];
  return () => initial + Math.max(Date.now() - wall, performance.now() - steady);
}

/**
 * @param {number} n
 * @param {string} noun
 */
const plural = (n, noun) => `${n} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} ms */
function duration(ms) {
  const seconds = Math.floor(ms / 1000);
  const minutes = Math.floor(seconds / 60);
  const [hours, rest] = [Math.floor(minutes / 60), minutes % 60];
  if (minutes < 2) return plural(seconds, "second");
  if (hours === 0) return plural(minutes, "minute");
  return plural(hours, "hour") + (rest ? ` ${plural(rest, "minute")}` : "");
}

/** Shows whether the data of the page is current, and why it is not updated. */
class Status {
  problem = ""; // of the event stream
  #reason; // why the server has no newer data
  #age;
  #silence = stopwatch();
  #ages; // false for a search, whose results stay true
  #title = document.title;
  #heading = document.createElement("strong");
  #timer = Object.assign(document.createElement("span"), { role: "timer" }); // screen readers do not announce its changes
  #detail = document.createElement("span");

  /** @param {DOMStringMap} initial */
  constructor({ ageMs, staleReason }) {
    this.#ages = ageMs !== undefined;
    this.#age = stopwatch(Number(ageMs ?? 0));
    this.#reason = staleReason ?? "";
  }

  /** Returns the milliseconds since the server last confirmed the data. */
  silence() {
    return this.#silence();
  }

  /** @param {Freshness} [freshness] Without it, the server has only said that the next update is not due yet. */
  confirm(freshness) {
    this.#silence = stopwatch();
    if (freshness) this.#reason = freshness.stale ?? "";
    if (freshness?.ageMs !== undefined) this.#age = stopwatch(freshness.ageMs);
  }

  /**
   * @param {boolean} paused
   * @returns {boolean} whether the data is stale
   */
  show(paused) {
    const stale = this.#ages && (this.#reason !== "" || this.#silence() > silenceMaxMs);
    let detail = this.problem;
    if (stale && !detail) {
      if (paused) detail = "Updates are paused.";
      else if (selecting()) detail = "Updates wait while text is selected.";
      else if (this.#reason) detail = `Cause: ${this.#reason}`;
      else detail = "The console or the cluster does not respond. Updates resume when it does.";
    }
    const box = document.getElementById("connection");
    if (!box) return stale;
    box.closest("main")?.toggleAttribute("data-stale", stale);
    box.className = detail && "notice warn lines";
    document.title = (stale ? "Stale · " : "") + this.#title;
    setText(this.#heading, stale ? "This page is stale. " : "");
    setText(this.#timer, stale ? `Its data is ${duration(this.#age())} old. ` : "");
    setText(this.#detail, detail);
    if (!detail) box.replaceChildren();
    else if (!box.hasChildNodes()) box.append(this.#heading, this.#timer, this.#detail);
    return stale;
  }
}

/**
 * Leaves an equal text in place, so that it stays selected and is not announced again.
 * @param {Element} element
 * @param {string} text
 */
function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Follows the event stream of a button, which pauses and resumes it. Hidden pages give up their streams, because browsers
 * allow only six connections to a host. A stream continues after the last event that it has delivered.
 */
class Stream {
  #button;
  #url;
  #status;
  #running = true;
  /** @type {EventSource | undefined} */
  #source;
  #reconnect = 0; // a timer
  #rows; // of a tail, with the newest first
  /** @type {WeakMap<Element, string | null>} */
  #resumePoints = new WeakMap(); // from which the stream sends a row

  /** @param {HTMLElement} button Either a toggle with aria-pressed, or a button that gets the labels Pause and Resume. */
  constructor(button) {
    this.#button = button;
    this.#url = new URL(button.dataset.events ?? "", location.href);
    this.#status = new Status(button.dataset);
    this.#rows = document.getElementById(button.dataset.rows ?? "");
    const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
    if (navigation?.type === "back_forward" && history.state?.resume) this.#url.searchParams.set("resume", history.state.resume);
  }

  start() {
    this.#button.addEventListener("click", () => {
      this.#status.problem = "";
      this.#run(!this.#running);
    });
    document.addEventListener("visibilitychange", () => this.#run(this.#running));
    addEventListener("pagehide", () => this.#close());
    setInterval(() => {
      this.#show();
      this.#savePosition();
    }, 500);
    this.#savePosition();
    this.#button.hidden = false;
    this.#run(true);
  }

  #show() {
    const stale = this.#status.show(!this.#running);
    if (this.#button.ariaPressed) setText(this.#button, stale ? "Stale" : "Live");
  }

  /**
   * Stores where the rows of a tail begin, so that going back to the page reads them again. The rows themselves stay out of the
   * history, which the browser writes to disk and keeps after sign-out.
   */
  #savePosition() {
    if (!this.#rows) return;
    const oldest = this.#rows.lastElementChild;
    const resume = oldest ? this.#resumePoints.get(oldest) : this.#url.searchParams.get("resume");
    if (resume !== history.state?.resume) history.replaceState({ resume }, "");
  }

  /** @param {boolean} on */
  #run(on) {
    const button = this.#button;
    this.#running = on;
    button.dataset.state = on ? "running" : "paused";
    if (button.ariaPressed) button.ariaPressed = String(on);
    else button.textContent = on ? "Pause" : "Resume";
    this.#close();
    if (on && !document.hidden) this.#open();
    this.#show();
  }

  #close() {
    clearTimeout(this.#reconnect);
    this.#source?.close();
    this.#source = undefined;
  }

  /** @param {number} ms */
  #reconnectAfter(ms) {
    clearTimeout(this.#reconnect);
    this.#reconnect = window.setTimeout(() => this.#run(true), ms);
  }

  /**
   * @param {string} problem
   * @param {boolean} retry
   */
  #interrupt(problem, retry) {
    this.#status.problem = problem;
    this.#close();
    if (retry) this.#reconnectAfter(retryMs);
    else this.#run(false);
  }

  #open() {
    const url = new URL(this.#url);
    if (this.#button.ariaPressed && this.#status.silence() > retryMs) url.searchParams.set("refresh", "true");
    const source = new EventSource(url);
    this.#source = source;
    this.#reconnectAfter(connectionDeadMs); // a browser does not notice that the network has dropped a connection
    /**
     * @param {string} name
     * @param {(event: MessageEvent) => void} handle
     */
    const on = (name, handle) =>
      source.addEventListener(name, (event) => {
        this.#reconnectAfter(connectionDeadMs);
        this.#status.problem = "";
        handle(event);
        this.#show();
      });
    on("alive", () => selecting() || this.#status.confirm());
    on("patch", (event) => this.#patch(event));
    on("done", () => {
      this.#run(false);
      this.#button.hidden = true;
    });
    on("failure", (event) => {
      const { error, retry } = JSON.parse(event.data);
      const again = Boolean(retry) && "ageMs" in this.#button.dataset;
      this.#interrupt(again ? `Reconnecting after an error: ${error}` : `Updates have stopped: ${error}`, again);
    });
    on("error", () => {
      const rejected = source.readyState === EventSource.CLOSED;
      this.#interrupt("The connection was lost. Reconnecting…", true);
      if (rejected) this.#explainRejection();
    });
  }

  /** @param {MessageEvent} event */
  #patch(event) {
    for (const patch of /** @type {Patch[]} */ ([JSON.parse(event.data)].flat())) {
      if (patch.target === "live" && selecting()) continue;
      apply(patch);
      if (patch.freshness) this.#status.confirm(patch.freshness);
    }
    for (const row of this.#rows?.children ?? []) {
      if (!this.#resumePoints.has(row)) this.#resumePoints.set(row, this.#url.searchParams.get("resume"));
    }
    if (event.lastEventId) this.#url.searchParams.set("resume", event.lastEventId);
  }

  /** Requests the stream again to get its status, which EventSource hides. Only some errors are worth a retry. */
  async #explainRejection() {
    const response = await fetch(this.#url, { method: "HEAD" }).catch(() => undefined);
    if (!response || response.ok || response.status >= 500 || !this.#running) return;
    if (response.status === 429) this.#interrupt("Too many live views are open. Reconnecting…", true);
    else if (response.status === 401) this.#interrupt("Updates have stopped, because the session has ended. Reload the page.", false);
    else this.#interrupt(`Updates have stopped with status ${response.status}. Reload the page.`, false);
  }
}

/** @param {HTMLElement} button */
function switchTheme(button) {
  button.hidden = false;
  button.addEventListener("click", () => {
    const root = document.documentElement.dataset;
    const dark = root.theme ? root.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.theme = dark ? "light" : "dark";
    const prefix = new URL("..", document.scripts[0].src); // of the console, also on a profile's page
    const path = prefix.pathname.replace(/(.)\/$/, "$1");
    document.cookie = `gregor-theme=${root.theme}; path=${path}; max-age=31536000; samesite=lax`;
  });
}

/**
 * @param {string} selector
 * @returns {NodeListOf<HTMLElement>}
 */
const all = (selector) => document.querySelectorAll(selector);

/**
 * @param {string} selector
 * @returns {NodeListOf<HTMLInputElement>}
 */
const inputs = (selector) => document.querySelectorAll(selector);

localizeTimes(document);
labelCells(document);
all("[data-events]").forEach((button) => new Stream(button).start());
all("[data-theme-switch]").forEach(switchTheme);
inputs("input[data-time]").forEach(enterLocalTimes);
inputs("#field-config-name").forEach(explainConfigs);
