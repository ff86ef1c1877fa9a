// Uploads one file with S3's own requests, which the console passes on to the gateway.

const PART_BYTES = 16 * 2 ** 20;
const PARTS_MAX = 10_000;
const PARALLEL = 4;
const TRIES_MAX = 6;
/** A request that makes no progress for this long is tried again. */
const STALL_MS = 90_000;

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, value) => {
  for (let bit = 0; bit < 8; bit++) value = (value >>> 1) ^ (value & 1 ? 0xedb88320 : 0);
  return value;
});

function updateCrc(crc, bytes) {
  for (let at = 0; at < bytes.length; at++) crc = CRC_TABLE[(crc ^ bytes[at]) & 255] ^ (crc >>> 8);
  return crc;
}

/** The CRC32 of a blob in Base64. It is read in pieces, which bounds memory and keeps the page responsive. */
async function crc32(blob) {
  const pieceBytes = 2 ** 22;
  let crc = -1;
  for (let at = 0; at < blob.size; at += pieceBytes) {
    crc = updateCrc(crc, new Uint8Array(await blob.slice(at, at + pieceBytes).arrayBuffer()));
  }
  return btoa(String.fromCharCode(...[24, 16, 8, 0].map((shift) => (~crc >>> shift) & 255)));
}

/** Calls `work` for each item, a few at a time. */
async function inParallel(items, work) {
  const remaining = items.values();
  const worker = async () => {
    for (const item of remaining) await work(item);
  };
  await Promise.all(Array.from({ length: PARALLEL }, worker));
}

/** Sends a request once; status 0 means no answer. XMLHttpRequest, because fetch reports no upload progress. */
function sendOnce(method, query, { body, headers, signal, onProgress } = {}) {
  return new Promise((resolve) => {
    const request = new XMLHttpRequest();
    const abort = () => request.abort();
    let stall = setTimeout(abort, STALL_MS);
    request.open(method, `/ui/upload?${new URLSearchParams(query)}`);
    request.setRequestHeader("x-esker-token", find("#page").dataset.token);
    for (const [name, value] of Object.entries(headers ?? {})) request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded }) => {
      clearTimeout(stall);
      stall = setTimeout(abort, STALL_MS);
      onProgress?.(loaded);
    };
    request.onloadend = () => {
      clearTimeout(stall);
      signal?.removeEventListener("abort", abort);
      resolve(request);
    };
    signal?.addEventListener("abort", abort);
    request.send(body);
  });
}

const textOf = (root, name) => find(name, root)?.textContent;

/** Upload ids by file, so that an upload survives a reload. It works without, if the browser refuses to store them. */
function remembered(name, id) {
  try {
    if (id === undefined) return localStorage.getItem(name);
    if (id) localStorage.setItem(name, id);
    else localStorage.removeItem(name);
  } catch {
    return null;
  }
}

class Transfer {
  /** Bytes that have arrived, by part. */
  #progress = new Map();
  /** Bytes that went over the network, for the rate. */
  sent = 0;

  constructor(bucket, key, file, uploadId) {
    this.object = { bucket, key };
    this.file = file;
    this.storageName = JSON.stringify([bucket, key, file.size, file.lastModified]);
    this.uploadId = uploadId ?? remembered(this.storageName);
  }

  get arrived() {
    return [...this.#progress.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  get isMultipart() {
    return this.file.size > PART_BYTES || Boolean(this.uploadId);
  }

  /** Whether the key is free. Without permission to read it, it is neither known to be free nor known to exist. */
  async isNew() {
    const { status } = await sendOnce("HEAD", this.object);
    this.exists = status === 200;
    return status === 404;
  }

  /** Sends what the server lacks. It can be called again after an abort or a failure. */
  async run(signal) {
    const { file } = this;
    if (!this.isMultipart) return this.#put({}, file, await crc32(file), signal);
    const stored = await this.#open(signal);
    const { uploadId } = this;
    const partBytes = Math.max(PART_BYTES, Math.ceil(file.size / PARTS_MAX));
    const parts = Array.from({ length: Math.ceil(file.size / partBytes) || 1 }, (_, index) => ({ number: index + 1 }));
    await inParallel(parts, async (part) => {
      signal.throwIfAborted();
      const blob = file.slice((part.number - 1) * partBytes, part.number * partBytes);
      part.crc = await crc32(blob);
      const known = stored.get(part.number);
      const isThere = known && textOf(known, "ChecksumCRC32") === part.crc && Number(textOf(known, "Size")) === blob.size;
      part.etag = isThere ? textOf(known, "ETag") : await this.#put({ uploadId, partNumber: part.number }, blob, part.crc, signal);
      this.#progress.set(part.number, blob.size);
    });
    const list = parts.map(
      ({ number, etag, crc }) => `<Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag><ChecksumCRC32>${crc}</ChecksumCRC32></Part>`,
    );
    await this.#xml("POST", { uploadId }, { signal, body: `<CompleteMultipartUpload>${list.join("")}</CompleteMultipartUpload>` });
    remembered(this.storageName, null);
  }

  /** Gives up the parts. If that fails, the folder goes on listing the upload. */
  async discard() {
    remembered(this.storageName, null);
    if (this.uploadId) await sendOnce("DELETE", { ...this.object, uploadId: this.uploadId });
  }

  /** Continues the multipart upload, or begins one. Returns the parts that it has, by number. */
  async #open(signal) {
    try {
      if (this.uploadId) return await this.#storedParts(signal);
    } catch (error) {
      // It was discarded, or is another user's.
      if (![403, 404].includes(error.status)) throw error;
    }
    const headers = { "content-type": this.file.type || "application/octet-stream", "x-amz-checksum-algorithm": "CRC32" };
    this.uploadId = textOf(await this.#xml("POST", { uploads: "" }, { headers, signal }), "UploadId");
    remembered(this.storageName, this.uploadId);
    return new Map();
  }

  async #storedParts(signal) {
    const parts = new Map();
    for (let marker = 0; ; ) {
      const page = await this.#xml("GET", { uploadId: this.uploadId, "part-number-marker": marker }, { signal });
      for (const part of findAll("Part", page)) parts.set(Number(textOf(part, "PartNumber")), part);
      if (textOf(page, "IsTruncated") !== "true") return parts;
      marker = textOf(page, "NextPartNumberMarker");
    }
  }

  /** Sends a part, or a whole small file. Returns its ETag. */
  async #put(query, body, crc, signal) {
    const onProgress = (bytes) => {
      this.sent += Math.max(0, bytes - (this.#progress.get(query.partNumber) ?? 0));
      this.#progress.set(query.partNumber, bytes);
    };
    const reply = await this.#send("PUT", query, { body, headers: { "x-amz-checksum-crc32": crc }, signal, onProgress });
    return reply.getResponseHeader("etag");
  }

  async #xml(method, query, options) {
    return parse((await this.#send(method, query, options)).responseText, "text/xml");
  }

  /** Repeats a request while the network or the server fails, with growing pauses. */
  async #send(method, query, options) {
    for (let tries = 1; ; tries++) {
      options.signal.throwIfAborted();
      const reply = await sendOnce(method, { ...this.object, ...query }, options);
      if (reply.status >= 200 && reply.status < 300) return reply;
      options.signal.throwIfAborted();
      if (![0, 500, 502, 503, 504].includes(reply.status) || tries === TRIES_MAX) {
        const message = textOf(parse(reply.responseText, "text/html"), "message, [data-failure]");
        const fallback = reply.status ? `The server answered ${reply.status}.` : UNREACHABLE;
        throw Object.assign(new Error(message ?? fallback), { status: reply.status });
      }
      await new Promise((resolve) => setTimeout(resolve, 250 * 2 ** tries));
    }
  }
}
