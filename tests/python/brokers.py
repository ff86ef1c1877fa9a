"""Events reach real brokers (changes 10, 11). Each argument names a function below, which gets a bucket and a target of its own.

Kafka is librdkafka's mock broker, which has neither TLS nor SASL.
"""

import asyncio
import json
import os
import socket
import ssl
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import nats
import pika
from confluent_kafka import Consumer, Producer, TopicPartition
from peers import environment, own_port, run
from stores import CA_FILE, TLS_FILES, Store, eventually

USER, PASSWORD = "esker", "broker-password"
KEYS = [f"key-{number}" for number in range(12)]
# Each key is written with these sizes, in turn.
SIZES = [1, 2, 3]
# A message's id and body.
Received = list[tuple[str, bytes]]


@contextmanager
def listening(command: list[str], port: int, variables: Mapping[str, str] | None = None) -> Iterator[None]:
    """Runs a server until the block ends."""
    log = Path(f"{Path(command[0]).name}.log")
    with log.open("w") as output:
        server = subprocess.Popen(command, env=environment(variables or {}), stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def is_ready() -> bool:
        assert server.poll() is None, f"{command[0]} has ended"
        socket.create_connection(("127.0.0.1", port)).close()
        return True

    try:
        eventually(f"{command[0]} listens", is_ready)
        yield
    except BaseException:
        print(f"--- the last lines of {log} ---", *log.read_text().splitlines()[-20:], sep="\n", file=sys.stderr)
        raise
    finally:
        server.kill()
        server.wait()


@contextmanager
def nats_server(port: int) -> Iterator[Callable[..., Any]]:
    """Needs TLS and a password. Yields a function that calls a method of JetStream's client."""

    async def call(method: str, *arguments: Any, **named: Any) -> Any:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        tls.load_verify_locations(CA_FILE)
        async with await nats.connect(f"tls://127.0.0.1:{port}", user=USER, password=PASSWORD, tls=tls, allow_reconnect=False) as client:
            return await getattr(client.jetstream(), method)(*arguments, **named)

    user = {"user": USER, "password": PASSWORD, "permissions": {"publish": {"deny": ["forbidden"]}}}
    Path("nats.conf").write_text("authorization " + json.dumps({"users": [user]}))
    command = ["/usr/sbin/nats-server", "--addr", "127.0.0.1", "--port", str(port), "--jetstream", "--store_dir", "nats-data"]
    command += ["--config", "nats.conf", "--tls", "--tlscert", str(TLS_FILES / "server.pem"), "--tlskey", str(TLS_FILES / "server.key")]
    with listening(command, port):
        yield lambda *arguments, **named: asyncio.run(call(*arguments, **named))


@contextmanager
def rabbitmq(port: int, tls_port: int, settings: str = "") -> Iterator[Any]:
    """Yields a channel to the virtual host `files`."""
    Path("rabbitmq.conf").write_text(f"""
listeners.tcp.default = 127.0.0.1:{port}
listeners.ssl.default = 127.0.0.1:{tls_port}
ssl_options.cacertfile = {CA_FILE}
ssl_options.certfile = {TLS_FILES / "server.pem"}
ssl_options.keyfile = {TLS_FILES / "server.key"}
default_user = {USER}
default_pass = {PASSWORD}
default_vhost = files
{settings}
""")
    with own_port() as epmd, own_port() as distribution:
        files = {"CONF_ENV_FILE": "none", "CONFIG_FILE": "rabbitmq.conf", "ENABLED_PLUGINS_FILE": "plugins", "MNESIA_BASE": "data", "LOG_BASE": "."}
        variables = {f"RABBITMQ_{name}": str(Path(file).resolve()) for name, file in files.items()} | {
            "RABBITMQ_NODENAME": "rabbit@localhost",
            "RABBITMQ_DIST_PORT": str(distribution),
            "RABBITMQ_LOGS": "-",
            "ERL_EPMD_ADDRESS": "127.0.0.1",
            "ERL_EPMD_PORT": str(epmd),
            "ERL_FLAGS": "+S 1 +sbwt none -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
            # Makes the script replace itself with the broker, so that the kill reaches it.
            "RUNNING_UNDER_SYSTEMD": "true",
        }
        # The script in /usr/sbin would switch to the system's user and directories.
        with listening(["epmd"], epmd, variables), listening(["/usr/lib/rabbitmq/bin/rabbitmq-server"], tls_port, variables):
            login = pika.ConnectionParameters("127.0.0.1", port, "files", pika.PlainCredentials(USER, PASSWORD), connection_attempts=5)
            with pika.BlockingConnection(login) as connection:
                yield connection.channel()


def kafka_cluster() -> tuple[Producer, str]:
    """A producer with three mock brokers, and their addresses. They create a topic when a client asks for it by name."""
    producer = Producer({"test.mock.num.brokers": 3, "partitioner": "murmur2", "enable.metrics.push": False, "log_level": 3})
    return producer, ",".join(f"{broker.host}:{broker.port}" for broker in producer.list_topics(timeout=30).brokers.values())


def target(*arguments: str, succeeds: bool = True) -> str:
    variables = {name: value for name, value in os.environ.items() if name.startswith(("AWS_", "ESKER_"))}
    done = run([os.environ["ESKER_BIN"], "target", *arguments], variables, code=None)
    assert (done.code == 0) == succeeds and PASSWORD not in done.output, (arguments, done)
    return done.output


def add(name: str, url: str, password: str = PASSWORD) -> None:
    Path("secret").write_text(f"{USER}:{password}\n")
    trust = ["--target-ca", str(CA_FILE)] if url.startswith(("nats+tls:", "amqps:")) else []
    target("add", name, url, "--secret-file", "secret", *trust)


def fails(name: str, reason: str) -> None:
    output = target("test", name, succeeds=False)
    assert reason in output, output


def subscribe(bucket: str, kind: str, *targets: str) -> None:
    rules = [f"<Queue>arn:minio:sqs::{name}:{kind}</Queue><Event>s3:ObjectCreated:*</Event>" for name in targets]
    body = "".join(f"<QueueConfiguration>{rule}</QueueConfiguration>" for rule in rules)
    Store.esker().ok("PUT", f"/{bucket}?notification", f"<NotificationConfiguration>{body}</NotificationConfiguration>")


def write_backlog(name: str, kind: str) -> None:
    """Makes events for a target that can't take them yet, and waits until its delivery has failed."""
    esker = Store.esker()
    esker.create(name, versioning=None)
    subscribe(name, kind, name)
    for size in SIZES:
        for key in KEYS:
            esker.put(name, key, "x" * size)
    eventually("the delivery fails", lambda: any(name in line and "can't connect" in line for line in target("list").splitlines()))


def arrives_in_order(received: Callable[[], Received]) -> None:
    """Waits for the whole backlog. `received` returns all messages so far."""

    def records() -> list[Any] | None:
        bodies = {message_id: json.loads(body) for message_id, body in received()}
        found = [record["s3"]["object"] for body in bodies.values() for record in body.get("Records", [])]
        return found if len(found) >= len(KEYS) * len(SIZES) else None

    found = eventually("the backlog arrives", records)
    for key in KEYS:
        assert [record["size"] for record in found if record["key"] == key] == SIZES, found


def jetstream(name: str) -> None:
    with own_port() as port:
        url = f"nats+tls://127.0.0.1:{port}/s3.events"
        add(name, url)
        add(f"{name}-wrong", url, "wrong")
        write_backlog(name, "nats")
        with nats_server(port) as call:
            fails(f"{name}-wrong", "authorization violation")
            fails(name, "no JetStream stream")
            add(f"{name}-forbidden", url.replace("s3.events", "forbidden"))
            fails(f"{name}-forbidden", "Permissions Violation for Publish")
            call("add_stream", name="events", subjects=["s3.events"])

            def received() -> Received:
                stored = [call("get_msg", "events", number + 1) for number in range(call("stream_info", "events").state.messages)]
                return [(message.headers["Nats-Msg-Id"], message.data) for message in stored]

            arrives_in_order(received)
            # A stream drops a message whose id it has seen, whatever its subject.
            add(f"{name}-twin", url)
            subscribe(name, "nats", name, f"{name}-twin")
            Store.esker().put(name, "for-both", "x")
            eventually("each target's event is stored", lambda: sum(b"for-both" in body for _, body in received()) == 2)


def amqp(name: str) -> None:
    with own_port() as port, own_port() as tls_port:
        url = f"amqp://127.0.0.1:{port}/files?exchange=s3&key=events"
        add(name, url)
        add(f"{name}-wrong", url, "wrong")
        add(f"{name}-tls", f"amqps://127.0.0.1:{tls_port}/files?key=full")
        write_backlog(name, "amqp")
        with rabbitmq(port, tls_port) as channel:
            fails(name, "exchange does not exist")
            channel.exchange_declare("s3", durable=True)
            fails(name, "no queue")
            channel.queue_declare("events", durable=True)
            channel.queue_bind("events", "s3", "events")
            fails(f"{name}-wrong", "password")
            channel.queue_declare("full", arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
            target("test", f"{name}-tls")
            fails(f"{name}-tls", "rejected")
            messages: Received = []

            def received() -> Received:
                while (message := channel.basic_get("events", auto_ack=True))[0]:
                    _, properties, body = message
                    assert (properties.delivery_mode, properties.content_type) == (2, "application/json"), properties
                    messages.append((properties.message_id, body))
                return messages

            arrives_in_order(received)


def amqp_alarm(name: str) -> None:
    with own_port() as port, own_port() as tls_port, rabbitmq(port, tls_port, "disk_free_limit.absolute = 1000000GB") as channel:
        channel.queue_declare("events")
        add(name, f"amqp://127.0.0.1:{port}/files?key=events")
        fails(name, "disk or memory alarm")


def kafka(name: str) -> None:
    producer, hosts = kafka_cluster()
    with own_port() as closed, socket.create_server(("127.0.0.1", 0)) as silent:
        # So many that a client which tried them in random order would hardly ever get through.
        frozen = f"127.0.0.1:{silent.getsockname()[1]}," * 20
        target("add", name, f"kafka://127.0.0.1:{closed},{frozen}{hosts}/events")
        write_backlog(name, "kafka")
        fails(name, "topic events is missing")
        partitions = producer.list_topics("events", timeout=30).topics["events"].partitions
        consumer = Consumer({"bootstrap.servers": hosts, "group.id": name, "enable.auto.commit": False, "enable.metrics.push": False})
        consumer.assign([TopicPartition("events", partition, 0) for partition in partitions])
        records: list[Any] = []

        def received() -> Received:
            records.extend(consumer.consume(100, timeout=0.1))
            return [(dict(record.headers())["esker-event-id"].decode(), record.value()) for record in records]

        arrives_in_order(received)
        consumer.close()
    expected = set()
    for key in KEYS:
        producer.produce("events", b"", f"{name}/{key}", on_delivery=lambda _, record: expected.add((record.key(), record.partition())))
    assert producer.flush(30) == 0
    assert {(record.key(), record.partition()) for record in records if b"Records" in record.value()} == expected


if __name__ == "__main__":
    for case in sys.argv[1:]:
        globals()[case](f"broker-{case}")
    print("ok")
