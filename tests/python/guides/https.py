"""A store gets a certificate of a private CA, renews it while it runs, and moves behind HAProxy."""

import json
import shutil

from guides import Guide, Machine

PAGE = "guides/https.md"
KEYS = {"ACCESS": "guideroot", "SECRET": "guide-root-secret"}


def follow(guide: Guide) -> None:
    server, client = guide.machine(), guide.machine(3)
    server.serve()
    server.do("aws s3 mb s3://notes; echo hello | aws s3 cp - s3://notes/a.txt")
    server.stop()
    server.export(ESKER_ROOT_ACCESS_KEY=KEYS["ACCESS"], ESKER_ROOT_SECRET_KEY=KEYS["SECRET"])
    server.run("req -x509")
    server.run("req -new")
    server.start("--tls-cert")
    server.await_log()
    trust(server, client)
    renew(server, client)
    behind_a_proxy(server, client)


def trust(server: Machine, client: Machine) -> None:
    client.export(AWS_ACCESS_KEY_ID=KEYS["ACCESS"], AWS_SECRET_ACCESS_KEY=KEYS["SECRET"], AWS_DEFAULT_REGION="us-east-1")
    assert "certificate" in client.do("curl -sS https://s3.example.com:9000", code=60)
    assert client.do("curl -so /dev/null -w '%{http_code}' http://s3.example.com:9000") == "400"
    client.do("curl -fsS http://s3.example.com:9001/health/ready")
    shutil.copy(server.path("ca.pem"), client.path("ca.pem"))
    assert " notes\n" in client.run("AWS_CA_BUNDLE")
    # A machine shares /usr with the host.
    client.do("mount -t tmpfs tmpfs /usr/local/share/ca-certificates; rm -f /etc/ca-certificates/update.d/*")
    assert '"status":"ok"' in client.run("update-ca-certificates")


def renew(server: Machine, client: Machine) -> None:
    def await_certificate() -> str:
        expected = server.do("openssl x509 -in /etc/esker/chain.pem -noout -serial -enddate")
        client.await_output(client.guide.commands("s_client", None), expected)
        return expected

    first = await_certificate()
    server.do("echo damaged >/etc/esker/key.pem")
    server.await_log(r"(WARN|ERROR).*key\.pem")
    assert client.run("s_client") == first
    assert "key.pem" in server.run("--tls-cert", {":9000": ":0 --data-dir other", ":9001": ":0"}, code=1)
    server.run("req -new")
    assert await_certificate() != first
    assert client.do("aws s3 cp s3://notes/a.txt -") == "hello\n"


def behind_a_proxy(server: Machine, client: Machine) -> None:
    proxy, stranger = server.guide.machine(2), server.guide.machine(4)
    server.stop()
    server.start("--trusted-proxies")
    server.await_log()
    proxy.path("/etc/haproxy/s3.pem").write_text("".join(server.path(f"/etc/esker/{name}.pem").read_text() for name in ["chain", "key"]))
    proxy.path("haproxy.cfg").write_text(proxy.guide.block("listen s3", "haproxy"))
    proxy.do("haproxy -c -f haproxy.cfg")
    proxy.launch("haproxy -db -f haproxy.cfg")
    shutil.copy(server.path("ca.pem"), stranger.path("ca.pem"))
    for machine in [client, stranger]:
        machine.do(f"sed -i 's/.* s3.example.com$/{proxy.address} s3.example.com/' /etc/hosts")

    # Signatures cover the host, the path and the query.
    client.export(AWS_ENDPOINT_URL="https://s3.example.com")
    client.await_output("curl -sS $AWS_ENDPOINT_URL", "AccessDenied")
    client.do("echo proxied | aws s3 cp - 's3://notes/a b//c+d.txt'")
    assert "c+d.txt" in client.do("aws s3 ls 's3://notes/a b//'")
    assert client.do("""curl -sS "$(aws s3 presign 's3://notes/a b//c+d.txt')" """) == "proxied\n"

    # The policy admits only HTTPS requests of the client.
    condition = {"Bool": {"aws:SecureTransport": "true"}, "IpAddress": {"aws:SourceIp": f"{client.address}/32"}}
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::notes/*", "Condition": condition}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    client.do(f"aws s3api put-bucket-policy --bucket notes --policy '{policy}'")
    proxied, direct = "curl -sS --cacert ca.pem https://s3.example.com/notes/a.txt", f"curl -sS http://{server.address}:9000/notes/a.txt"
    forged = f"-H 'X-Forwarded-For: {client.address}' -H 'X-Forwarded-Proto: https'"
    assert client.do(proxied) == "hello\n"
    assert client.do(f"{proxied} -H 'X-Forwarded-For: {stranger.address}' -H 'X-Forwarded-Proto: http'") == "hello\n"
    assert "AccessDenied" in stranger.do(f"{proxied} {forged}")
    assert "AccessDenied" in client.do(f"{direct} {forged}")
