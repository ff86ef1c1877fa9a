// Follows links and sends forms without leaving the document, so that uploads go on while the user browses.
// Every request is one that also works without this script: only #page is replaced, by that of the reply.

const find = (selector, root = document) => root.querySelector(selector);
const findAll = (selector, root = document) => [...root.querySelectorAll(selector)];
const parse = (text, type) => new DOMParser().parseFromString(text, type);

function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  node.append(...children);
  return node;
}

function on(type, selector, handle) {
  document.addEventListener(type, (event) => {
    const target = event.target.closest?.(selector);
    if (target) handle(target, event);
  });
}

/** Runs now, and whenever the page has been replaced. */
function onEveryPage(prepare) {
  document.addEventListener("page", prepare);
  prepare();
}

const announcer = document.body.appendChild(element("aside", { className: "unseen", ariaLabel: "Status", ariaLive: "polite" }));

/** Tells screen readers. */
function announce(text) {
  if (text && text !== announcer.textContent) announcer.textContent = text;
}

const UNREACHABLE = "The server can’t be reached.";
let latestVisit = 0;
let shownUrl = location.pathname + location.search;
const isBusy = () => document.body.classList.contains("busy");
const isInUse = () => find(":popover-open, td :checked, #search:focus");

/** Shows the page at `url`, after posting `body` if there is one. Replies that were overtaken are dropped. */
async function visit(url, { body, form, quietly } = {}) {
  const number = ++latestVisit;
  if (!quietly) document.body.classList.add("busy");
  try {
    const reply = await fetch(url, body && { method: "POST", body });
    const loaded = parse(await reply.text(), "text/html");
    if (body && !reply.ok) return showFailure(form, find("[data-failure]", loaded)?.textContent ?? UNREACHABLE);
    if (number !== latestVisit || (quietly && isInUse())) return;
    if (find("#page", loaded) && find("#page")) show(loaded, new URL(reply.url), quietly);
    else if (!quietly) location.assign(reply.url);
  } catch {
    if (!quietly) showFailure(form, body ? `${UNREACHABLE} Check whether the change was made.` : UNREACHABLE);
  } finally {
    if (number === latestVisit && !quietly) document.body.classList.remove("busy");
  }
}

function show(loaded, url, quietly) {
  for (const name of ["do", "target", "seen"]) if (url.searchParams.has(name)) url.searchParams.delete(name);
  const decoded = (address) => address.pathname + new URLSearchParams(address.search);
  if (decoded(url) !== decoded(location)) history.pushState(null, "", url);
  shownUrl = location.pathname + location.search;
  const focused = document.activeElement.id;
  // A refresh must not take away a notice that offers to undo something.
  if (quietly && find("#result")) find("main", loaded).prepend(find("#result"));
  find("#page").replaceWith(find("#page", loaded));
  document.title = loaded.title;
  document.dispatchEvent(new Event("page"));
  const kept = focused !== "main" && document.getElementById(focused);
  if (kept) kept.focus({ preventScroll: true });
  else if (!quietly) {
    (find("#result") ?? find("main")).focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  announce(find("[data-announce]")?.textContent ?? (quietly ? "" : document.title));
}

/** Shows the page anew, unless that would interrupt the user. */
async function refresh() {
  if (!isBusy() && !isInUse()) await visit(location.href, { quietly: true });
}

/** Says what went wrong next to the fields, which keep what was typed. */
function showFailure(form, message) {
  for (const stale of findAll(".notice[data-failure], #result")) stale.remove();
  const notice = element("p", { className: "notice bad", role: "alert" }, message);
  notice.dataset.failure = "";
  const hasRoom = form?.isConnected && form.closest(".dialog, .body, .gate");
  if (!hasRoom) find(":popover-open")?.hidePopover();
  (hasRoom ? form : find("main")).prepend(notice);
  notice.scrollIntoView({ block: "nearest" });
}

on("click", "#page a[href^='/ui/']:not([download], [data-download])", (link, event) => {
  if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  visit(link.href);
});

on("submit", "form", (form, event) => {
  // The browser saves the reply, and shows it only if it is a refusal.
  if (event.submitter?.matches("[data-download]")) return;
  event.preventDefault();
  const fields = new URLSearchParams(new FormData(form, event.submitter));
  const action = event.submitter?.getAttribute("formaction") ?? form.action;
  if (form.method === "get") visit(`${action}?${fields}`);
  else if (!isBusy()) visit(action, { body: fields, form });
});

addEventListener("popstate", () => {
  if (shownUrl !== location.pathname + location.search) visit(location.href);
});

/** Replaces only this part of the page, so that fields keep what is being typed. */
async function refreshPart(part) {
  if (isBusy() || !getSelection().isCollapsed && part.contains(getSelection().anchorNode)) return;
  const loaded = await fetch(location.href).then(async (reply) => parse(await reply.text(), "text/html")).catch(() => null);
  if (!loaded || !part.isConnected) return;
  const fresh = loaded.getElementById(part.id);
  if (!fresh) return refresh();
  part.replaceWith(fresh);
  document.dispatchEvent(new Event("page"));
}

(async function poll() {
  const polled = !document.hidden && find("[data-poll]");
  if (polled) await (polled.dataset.poll === "part" ? refreshPart(polled) : refresh());
  setTimeout(poll, 1000);
})();

document.addEventListener(
  "toggle",
  ({ target, newState }) => {
    if (target.popover && newState === "open") find("input:not([type=hidden]), select, button", target).focus();
  },
  true,
);

on("change", ".select input", (box) => {
  const rows = findAll("td.select input");
  if (box.matches("[data-select-all]")) for (const row of rows) row.checked = box.checked;
  find("[data-selected]").textContent = `${rows.filter((row) => row.checked).length} selected`;
});

on("click", "[data-copy]", (button) => {
  find("input, textarea", button.parentNode).select();
  // Unlike navigator.clipboard, this also works without TLS.
  if (document.execCommand("copy")) button.textContent = "Copied";
});
