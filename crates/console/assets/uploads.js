// Choosing and dropping files, the queue of uploads, and the panel that shows it.

/** Most uploads that the panel lists, in this order of their states. */
const ROWS_MAX = 50;
const STATES = ["failed", "running", "paused", "waiting", "done"];

let uploads = [];
let panel;
const inState = (...states) => uploads.filter((upload) => states.includes(upload.state));
const total = (list, amount) => list.reduce((sum, item) => sum + amount(item), 0);
const files = (count) => `${count.toLocaleString("en")} ${count === 1 ? "file" : "files"}`;

function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

/** A transfer in the queue. */
class Upload {
  state = "waiting";
  #run;
  #row;

  constructor(transfer) {
    this.transfer = transfer;
  }

  get arrived() {
    return this.state === "done" ? this.transfer.file.size : this.transfer.arrived;
  }

  /** Bytes a second since it was last started. */
  get rate() {
    return this.state === "running" ? (this.transfer.sent * 1000) / (performance.now() - this.began + 1) : 0;
  }

  async start() {
    const run = (this.#run = new AbortController());
    [this.state, this.began, this.transfer.sent] = ["running", performance.now(), 0];
    try {
      await this.transfer.run(run.signal);
      this.#enter("done");
    } catch (error) {
      if (run.signal.aborted) return;
      this.error = error.message;
      this.#enter("failed");
    }
  }

  #enter(state) {
    this.#run?.abort();
    this.state = state;
    advance();
  }

  async #cancel() {
    uploads = uploads.filter((upload) => upload !== this);
    this.#enter("cancelled");
    await this.transfer.discard();
    if (find("#destination")) refresh();
  }

  /** Its row in the panel, brought up to date. */
  row() {
    const { file, object } = this.transfer;
    this.#row ??= element(
      "li",
      {},
      element("span", { title: object.key }, file.name),
      element("button", { onclick: () => this.#enter(["paused", "failed"].includes(this.state) ? "waiting" : "paused") }),
      element("button", { onclick: () => this.#cancel() }, "Cancel"),
      element("progress", { max: file.size || 1, ariaLabel: file.name }),
      element("small", {}),
    );
    const [, toggle, , bar, detail] = this.#row.children;
    const amount = `${size(this.arrived)} of ${size(file.size)}`;
    const details = { failed: this.error, running: `${amount} · ${size(this.rate)}/s`, paused: `Paused at ${amount}`, waiting: "Waiting" };
    this.#row.className = this.state;
    toggle.textContent = { paused: "Resume", failed: "Retry" }[this.state] ?? "Pause";
    bar.value = this.arrived;
    detail.textContent = details[this.state] ?? size(file.size);
    return this.#row;
  }
}

/** Starts what there is room for: several small files, or one large one, so that connections are left for pages. */
function advance() {
  const weight = (upload) => (upload.transfer.isMultipart ? PARALLEL : 1);
  let load = total(inState("running"), weight);
  for (const upload of inState("waiting")) {
    if ((load += weight(upload)) > PARALLEL) break;
    upload.start();
  }
  if (load > 0) return;
  drawPanel();
  if (find("#destination")) refresh();
}

function createPanel() {
  const close = () => {
    uploads = [];
    drawPanel();
  };
  const head = element("div", { className: "card-head" }, element("h2", {}), element("button", { onclick: close }, "Close"));
  const overall = element("div", { className: "overall" }, element("progress", { ariaLabel: "All uploads" }), element("small", {}));
  const list = element("ul", { tabIndex: 0, ariaLabel: "Files" });
  return document.body.appendChild(element("aside", { className: "card uploads", ariaLabel: "Uploads" }, head, overall, list));
}

function drawPanel() {
  panel ??= createPanel();
  panel.hidden = uploads.length === 0;
  if (panel.hidden) return;
  const [active, failed, paused] = [inState("running", "waiting"), inState("failed"), inState("paused")];
  let title = `Uploaded ${files(uploads.length)}`;
  if (active.length) title = `Uploading ${files(uploads.length)}`;
  else if (failed.length) title = `${files(failed.length)} failed`;
  else if (paused.length) title = `${files(paused.length)} paused`;
  const [value, max] = [total(uploads, (upload) => upload.arrived), total(uploads, (upload) => upload.transfer.file.size) || 1];
  find("h2", panel).textContent = title;
  find("button", panel).hidden = active.length > 0;
  find(".overall", panel).hidden = active.length === 0 || uploads.length === 1;
  Object.assign(find("progress", panel), { max, value });
  find("small", panel).textContent = `${size(value)} of ${size(max)} · ${size(total(active, (upload) => upload.rate))}/s`;
  announce(active.length ? `${title}: ${Math.floor((10 * value) / max) * 10}%` : title);

  // Rows stay where they are, so that a button does not move away from the pointer or lose the focus.
  const rows = STATES.flatMap((state) => inState(state)).slice(0, ROWS_MAX).map((upload) => upload.row());
  const list = find("ul", panel);
  for (const row of [...list.children]) if (!rows.includes(row)) row.remove();
  list.append(...rows.filter((row) => !row.isConnected));
}

/** Says what uploading onto existing keys will do. Resolves to "all", "new", or "" for neither. */
function askAboutExisting(existing, isVersioned, hasOthers) {
  const [subject, verb] = existing.length === 1 ? [existing[0].file.name, "exists"] : [files(existing.length), "exist"];
  const title = existing.every((transfer) => transfer.exists) ? `${subject} already ${verb}` : `${subject} may already exist`;
  const effect = isVersioned
    ? "Uploading adds a new version. The current one is kept, and you can restore it."
    : "Unless versioning is on for this bucket, uploading replaces what is there for good.";
  const dialog = element("dialog", { className: "dialog", ariaLabel: title }, element("h2", {}, title), element("p", {}, effect));
  const choice = (answer, label, className = "") => element("button", { className, onclick: () => dialog.close(answer) }, label);
  const proceed = isVersioned ? choice("all", "Add new version", "primary") : choice("all", "Replace", "primary danger");
  dialog.append(element("div", { className: "actions" }, choice("", "Cancel"), hasOthers ? choice("new", "Skip existing") : "", proceed));
  document.body.appendChild(dialog).showModal();
  return new Promise((resolve) => {
    dialog.onclose = () => {
      dialog.remove();
      resolve(dialog.returnValue);
    };
  });
}

/** Queues files, each with its path below the folder or with the key and id of the upload that it resumes. */
async function enqueue({ bucket, prefix, versioned }, chosen) {
  const underWay = new Set(inState("running", "waiting").map((upload) => upload.transfer.storageName));
  let transfers = chosen
    .map(({ file, path, key, id }) => new Transfer(bucket, key ?? decodeURIComponent(prefix) + path, file, id))
    .filter((transfer) => !underWay.has(transfer.storageName));
  const existing = new Set();
  document.body.classList.add("busy");
  await inParallel(transfers, async (transfer) => (await transfer.isNew()) || existing.add(transfer));
  document.body.classList.remove("busy");
  if (existing.size > 0) {
    const answer = await askAboutExisting([...existing], versioned !== undefined, existing.size < transfers.length);
    if (!answer) return;
    if (answer === "new") transfers = transfers.filter((transfer) => !existing.has(transfer));
  }
  const names = new Set(transfers.map((transfer) => transfer.storageName));
  const kept = uploads.filter((upload) => upload.state !== "done" && !names.has(upload.transfer.storageName));
  uploads = kept.concat(transfers.map((transfer) => new Upload(transfer)));
  advance();
  drawPanel();
}

/** Adds the files in and below something that was dropped. */
async function collect(entry, chosen) {
  if (entry.isFile) return chosen.push({ file: await new Promise(entry.file.bind(entry)), path: entry.fullPath.slice(1) });
  const reader = entry.createReader();
  for (let batch; (batch = await new Promise(reader.readEntries.bind(reader))).length > 0; ) {
    for (const child of batch) await collect(child, chosen);
  }
}

on("change", "[type=file]", (input) => {
  const key = input.dataset.key && decodeURIComponent(input.dataset.key);
  const chosen = [...input.files].map((file) => ({ file, path: file.webkitRelativePath || file.name, key, id: input.dataset.upload }));
  input.value = "";
  const name = key?.split("/").pop();
  if (key && chosen[0]?.path !== name) showFailure(null, `To resume this upload, choose the file ${name}.`);
  else enqueue(find("#destination").dataset, chosen);
});

addEventListener("dragover", (event) => {
  if (!find("#destination") || !event.dataTransfer.types.includes("Files")) return;
  event.preventDefault();
  document.body.classList.add("dropping");
});

addEventListener("dragleave", (event) => event.relatedTarget || document.body.classList.remove("dropping"));

on("drop", ":root:has(.dropping)", async (_, event) => {
  event.preventDefault();
  document.body.classList.remove("dropping");
  const [destination, chosen] = [find("#destination").dataset, []];
  const entries = [...event.dataTransfer.items].map((item) => item.webkitGetAsEntry()).filter(Boolean);
  try {
    for (const entry of entries) await collect(entry, chosen);
  } catch (error) {
    return showFailure(null, `Nothing was uploaded: ${error.message}`);
  }
  enqueue(destination, chosen);
});

addEventListener("beforeunload", (event) => {
  if (inState("running", "waiting").length > 0 && navigator.userActivation.hasBeenActive) event.preventDefault();
});

setInterval(() => inState("running").length > 0 && drawPanel(), 250);
