// The console's pages are complete without this module. It adds live updates and the theme switch.

/** @typedef {{target: string, mode?: "prepend" | "append", keep?: number, html: string}} Patch */

/**
 * Changes one element of the page. The server has rendered and escaped the HTML.
 * @param {Patch} patch
 */
function apply(patch) {
  const target = document.getElementById(patch.target);
  if (!target) return;
  const parsed = document.createElement("template");
  parsed.innerHTML = patch.html;
  if (patch.mode) {
    target[patch.mode](parsed.content);
    while (patch.keep && target.childElementCount > patch.keep) {
      (patch.mode === "prepend" ? target.lastElementChild : target.firstElementChild)?.remove();
    }
    return;
  }
  const selection = getSelection();
  if (patch.target === "live" && selection && !selection.isCollapsed && target.contains(selection.anchorNode)) return;
  update(target, parsed.content);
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
 * Shows why the page is no longer updated.
 * @param {string} message "" removes the previous message.
 */
function report(message) {
  const status = document.getElementById("connection");
  if (!status) return;
  status.className = message && "notice warn lines";
  status.textContent = message;
}

/**
 * Follows the event stream of a button, which pauses and resumes it. Hidden pages give up their streams, because browsers
 * allow only six connections to a host. A stream continues after the last event that it has delivered.
 * @param {HTMLElement} button Either a toggle with aria-pressed, or a button that gets the labels Pause and Resume.
 */
function follow(button) {
  const url = new URL(button.dataset.events ?? "", location.href);
  /** @type {EventSource | undefined} */
  let source;
  let running = true;
  /** @param {boolean} on */
  const run = (on) => {
    running = on;
    button.dataset.state = on ? "running" : "paused";
    if (button.ariaPressed) button.ariaPressed = String(on);
    else button.textContent = on ? "Pause" : "Resume";
    source?.close();
    source = on && !document.hidden ? new EventSource(url) : undefined;
    source?.addEventListener("open", () => report(""));
    source?.addEventListener("patch", (event) => {
      [JSON.parse(event.data)].flat().forEach(apply);
      if (event.lastEventId) url.searchParams.set("resume", event.lastEventId);
    });
    source?.addEventListener("done", () => {
      run(false);
      button.hidden = true;
    });
    source?.addEventListener("failure", (event) => {
      run(false);
      report(`Updates have stopped: ${JSON.parse(event.data).error}`);
    });
    source?.addEventListener("error", () => {
      if (source?.readyState !== EventSource.CLOSED) return report("The connection was lost. Reconnecting…");
      run(false);
      report("Updates have stopped, because the session has ended or too many live views are open. Reload the page.");
    });
  };
  button.addEventListener("click", () => run(!running));
  document.addEventListener("visibilitychange", () => run(running));
  addEventListener("pagehide", () => source?.close());
  button.hidden = false;
  run(running);
}

/** @param {HTMLElement} button */
function switchTheme(button) {
  button.hidden = false;
  button.addEventListener("click", () => {
    const root = document.documentElement.dataset;
    const dark = root.theme ? root.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.theme = dark ? "light" : "dark";
    document.cookie = `gregor-theme=${root.theme}; max-age=31536000; samesite=lax`;
  });
}

/**
 * @param {string} selector
 * @returns {NodeListOf<HTMLElement>}
 */
const all = (selector) => document.querySelectorAll(selector);

all("[data-events]").forEach(follow);
all("[data-theme-switch]").forEach(switchTheme);
