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
 * Follows the event stream of a button while the button is pressed and the page is visible. Hidden pages give up their
 * streams, because browsers allow only six connections to a host.
 * @param {HTMLElement} button
 */
function follow(button) {
  /** @type {EventSource | undefined} */
  let source;
  /** @param {boolean} on */
  const press = (on) => {
    button.ariaPressed = String(on);
    source?.close();
    source = on && !document.hidden ? new EventSource(button.dataset.events ?? "") : undefined;
    source?.addEventListener("open", () => report(""));
    source?.addEventListener("patch", (event) => apply(JSON.parse(event.data)));
    source?.addEventListener("done", () => press(false));
    source?.addEventListener("failure", (event) => {
      press(false);
      report(`Updates have stopped: ${JSON.parse(event.data).error}`);
    });
    source?.addEventListener("error", () => {
      if (source?.readyState !== EventSource.CLOSED) return report("The connection was lost. Reconnecting…");
      press(false);
      report("Updates have stopped, because the session has ended or too many live views are open. Reload the page.");
    });
  };
  const pressed = () => button.ariaPressed === "true";
  button.addEventListener("click", () => press(!pressed()));
  document.addEventListener("visibilitychange", () => press(pressed()));
  addEventListener("pagehide", () => source?.close());
  button.hidden = false;
  press(pressed());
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
