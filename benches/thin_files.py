"""The files that `thin.py` stores. Each function yields the states of one file, oldest first."""

import random
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from datetime import datetime, timedelta
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent
# About what an order takes, in the dump and in the database with its index.
ROW_BYTES = 190
SCHEMA = """
    CREATE TABLE orders (
        id INTEGER PRIMARY KEY, reference TEXT, customer TEXT, email TEXT, street TEXT, city TEXT,
        status TEXT, total REAL, placed TEXT, note TEXT
    );
    CREATE INDEX orders_by_email ON orders (email);
"""
STATUSES = ["placed", "paid", "packed", "shipped", "delivered", "returned"]
NOTES = ["", "", "", "leave at the door", "gift wrap", "call before delivery", "invoice by post"]
SYLLABLES = [start + end for start in "bdfghklmnprstvw" for end in ["a", "en", "i", "or", "ul"]]


def tars(path: Path, count: int, stride: int) -> Iterator[Path]:
    """This repository at every so many commits, up to the present one."""
    for back in reversed(range(0, count * stride, stride)):
        command = ["git", "archive", "--format=tar", "--output", path, f"HEAD~{back}"]
        subprocess.run(command, cwd=REPOSITORY, check=True)
        yield path


class Shop:
    """Makes up the same orders in every run."""

    def __init__(self) -> None:
        self.random = random.Random(1)
        self.first_names, self.last_names = self.names(300, 2), self.names(3000, 3)
        self.streets, self.cities = self.names(1000, 3), self.names(200, 3)
        self.now = datetime.fromisoformat("2025-01-01T00:00:00Z")

    def names(self, count: int, syllables: int) -> list[str]:
        return ["".join(self.random.choices(SYLLABLES, k=syllables)).title() for _ in range(count)]

    def order(self) -> tuple[str | float, ...]:
        choice, below = self.random.choice, self.random.randrange
        first, last = choice(self.first_names), choice(self.last_names)
        self.now += timedelta(seconds=below(300))
        return (
            f"{below(1 << 48):012x}",
            f"{first} {last}",
            f"{first}.{last}@example.{choice(['com', 'net', 'org'])}".lower(),
            f"{below(1, 200)} {choice(self.streets)} Street",
            choice(self.cities),
            choice(STATUSES),
            below(500, 50_000) / 100,
            self.now.isoformat(" ")[:19],
            choice(NOTES),
        )

    def insert(self, database: sqlite3.Connection, count: int) -> None:
        orders = (self.order() for _ in range(count))
        database.executemany("INSERT INTO orders VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?)", orders)

    def change(self, database: sqlite3.Connection) -> None:
        """Inserts, changes or deletes 1 % of the rows, a third each, anywhere in the table."""
        ids = [row[0] for row in database.execute("SELECT id FROM orders ORDER BY id")]
        third = max(1, len(ids) // 300)
        chosen = self.random.sample(ids, 2 * third)
        changes = [(self.random.choice(STATUSES), number) for number in chosen[:third]]
        database.executemany(
            "UPDATE orders SET status = ?, total = total + 5 WHERE id = ?", changes
        )
        database.executemany("DELETE FROM orders WHERE id = ?", zip(chosen[third:]))
        self.insert(database, third)


def databases(path: Path, count: int, size: int) -> Iterator[Path]:
    """An SQLite file of about this size, which is changed in place."""
    shop = Shop()
    with closing(sqlite3.connect(path)) as database:
        database.executescript(f"PRAGMA synchronous = OFF; PRAGMA cache_size = -500000; {SCHEMA}")
        shop.insert(database, size // ROW_BYTES)
        for _ in range(count):
            shop.change(database)
            database.commit()
            yield path
    path.unlink()


def dumps(path: Path, count: int, size: int) -> Iterator[Path]:
    """The same database as SQL."""
    for state in databases(path.with_suffix(".source"), count, size):
        with closing(sqlite3.connect(state)) as database, path.open("w") as dump:
            dump.writelines(f"{line}\n" for line in database.iterdump())
        yield path
