"""A proxy in front of an import's source. It counts reads of data, and lets a test act at an exact point of a pass."""

import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, quote, unquote, urlencode

from stores import PATIENCE, Reply, Store

# Parameters with which a GET of an object returns its data.
DATA_PARAMETERS = {"versionId", "partNumber", "x-id"}


class Relay(ThreadingHTTPServer):
    """It runs until the script ends."""

    request_queue_size = 256

    def __init__(self, source: Store, handler: "type[Handler] | None" = None) -> None:
        super().__init__(("127.0.0.1", 0), handler or Handler)
        self.source = source
        self.store = Store(f"http://127.0.0.1:{self.server_port}", source.access_key, source.secret_key)
        # BUCKET/KEY of each reply with object data.
        self.reads: list[str] = []
        # Lists of versions get pages of this size, whatever was requested.
        self.page_size: int | None = None
        # Called before the source gets a request for a list of versions, whose parameters it may change if pages are small,
        # or for data.
        self.before_list: Callable[[dict[str, str]], object] = lambda _: None
        self.before_read: Callable[[str], object] = lambda _: None
        # Requests other than GET and HEAD, which an import must never send.
        self.writes: list[str] = []
        self._changed = threading.Condition()
        self._barrier: str | None = None
        self._is_holding = False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def hold_from(self, barrier: str | None) -> None:
        """Holds reads of this BUCKET/KEY and all later ones. Reads that were held, and still would be, lose their connection."""
        with self._changed:
            self._barrier, self._is_holding = barrier, False
            self._changed.notify_all()

    def await_held(self) -> None:
        """Waits until a read has arrived at the current barrier."""
        with self._changed:
            assert self._changed.wait_for(lambda: self._is_holding, PATIENCE), f"nobody reads as far as {self._barrier}"

    def _passes(self, path: str) -> bool:
        with self._changed:
            barrier = self._barrier
            if barrier is not None and path >= barrier:
                self._is_holding = True
                self._changed.notify_all()
                self._changed.wait_for(lambda: self._barrier != barrier)
            return self._barrier is None or path < self._barrier

    def answer(self, method: str, target: str, headers: dict[str, str]) -> Reply | None:
        """None drops the connection."""
        encoded, _, parameters = target.partition("?")
        path, query = unquote(encoded).strip("/"), dict(parse_qsl(parameters, keep_blank_values=True))
        is_read = method == "GET" and "/" in path and query.keys() <= DATA_PARAMETERS
        if is_read:
            if not self._passes(path):
                return None
            self.before_read(path)
        if method == "GET" and "versions" in query:
            self.before_list(query)
            if self.page_size:
                query["max-keys"] = str(min(self.page_size, int(query.get("max-keys", self.page_size))))
                return self.source.send(method, f"{encoded}?{urlencode(query, quote_via=quote)}")
        reply = self.source.exchange(method, target, b"", headers)
        if is_read and reply.status < 300:
            self.reads.append(path)
        return reply


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Relay

    def handle(self) -> None:
        try:
            super().handle()
        except ConnectionError:
            # Tests kill the clients.
            pass

    def relay(self) -> None:
        self.respond(self.server.answer(self.command, self.path, dict(self.headers)))

    def respond(self, reply: Reply | None) -> None:
        if reply is None:
            self.close_connection = True
            return
        self.send_response_only(reply.status)
        length = {} if self.command == "HEAD" else {"content-length": str(len(reply.body))}
        for name, value in (reply.headers | length).items():
            if name not in ("transfer-encoding", "connection"):
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(reply.body)

    def refuse(self) -> None:
        self.server.writes.append(self.requestline)
        self.send_error(405)

    do_GET = do_HEAD = relay
    do_PUT = do_POST = do_DELETE = refuse


class Disguise(Handler):
    """A proxy that passes writes on, replaces the headers that reveal MinIO, and refuses the list of buckets, which would name it."""

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", "0")))
        if self.path.partition("?")[0] == "/":
            reply = Reply(403, {}, b"<Error><Code>AccessDenied</Code></Error>")
        else:
            reply = self.server.source.exchange(self.command, self.path, body, dict(self.headers))
        hidden = dict.fromkeys(["server", "x-amz-request-id", "x-amz-id-2"], "proxy")
        self.respond(Reply(reply.status, reply.headers | hidden, reply.body))

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward
