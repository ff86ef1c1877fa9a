"""Stands in for Kubernetes' API server: keeps objects by their paths, and allows a job what the rules of its Role allow.

Arguments: the address to listen at, and a folder with server.pem and server.key. It prints its port, and then a line of JSON for
each request that changed something, was forbidden or found nothing. Its standard input takes lines of JSON:
{"path": …, "object": …} stores an object, and {"rules": […]} changes the rules. It ends with its input.
"""

import http.server
import json
import ssl
import sys
import threading

TOKEN = "Bearer token-of-the-job"
VERBS = {"GET": "get", "POST": "create", "DELETE": "delete", "PUT": "update", "PATCH": "patch"}
STATE = threading.Lock()
objects = {}
rules = []


def is_allowed(verb, path):
    """Whether the Role has a rule for this: /api/v1/namespaces/NAMESPACE/KIND/NAME, or /apis/GROUP/VERSION/…"""
    parts = path.strip("/").split("/")
    group, parts = ("", parts[2:]) if parts[0] == "api" else (parts[1], parts[3:])
    kind, name = parts[2], parts[3] if len(parts) > 3 else None
    return any(
        group in rule["apiGroups"]
        and kind in rule["resources"]
        and verb in rule["verbs"]
        and ("resourceNames" not in rule or name in rule["resourceNames"])
        for rule in rules
    )


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, body):
        text = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def handle_request(self):
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
        with STATE:
            status, answer = self.act(body)
        self.answer(status, answer)

    def act(self, body):
        path = self.path
        if self.headers["Authorization"] != TOKEN:
            return 401, {"message": "Unauthorized"}
        if not is_allowed(VERBS[self.command], path):
            tell("forbidden", path, None)
            return 403, {"message": f"forbidden: {self.command} {path}"}
        if self.command == "POST":
            path += "/" + body["metadata"]["name"]
            if path in objects:
                return 409, {"message": f"{path} already exists"}
            objects[path] = body
            tell("created", path, body)
            return 201, body
        if path not in objects:
            tell("missing", path, None)
            return 404, {"message": f"{path} not found"}
        if self.command == "DELETE":
            tell("deleted", path, objects.pop(path))
            return 200, {"status": "Success"}
        if self.command == "PUT":
            objects[path] = body
            tell("updated", path, body)
        return 200, objects[path]

    do_GET = do_POST = do_DELETE = do_PUT = do_PATCH = handle_request

    def log_message(self, *_):
        pass


def tell(what, path, body):
    print(json.dumps({what: path, "object": body}), flush=True)


def main():
    address, keys = sys.argv[1:]
    server = http.server.ThreadingHTTPServer((address, 0), Handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(f"{keys}/server.pem", f"{keys}/server.key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"port {server.server_port}", flush=True)
    for line in sys.stdin:
        order = json.loads(line)
        with STATE:
            if "rules" in order:
                rules[:] = order["rules"]
            else:
                objects[order["path"]] = order["object"]
            print("done", flush=True)


main()
