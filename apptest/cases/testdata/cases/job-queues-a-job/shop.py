"""A customer's first order sets a gate and queues a job. That job queues the emails, then opens the gate, then deletes itself. Model-written.

A worker that dies between those steps queues the emails twice.
GATE=1 has another defect instead: the job is finished before the gate is opened, so a failure there silences the customer's later orders.
FIXED=1 does all three in one transaction.
"""
import contextlib
import http.server
import os
import signal
import smtplib
import sys
import time

import psycopg

FIXED = os.environ.get("FIXED")
GATE = os.environ.get("GATE")
stopping: list[bool] = []
QUEUE = "INSERT INTO mails (number, email) SELECT number, email FROM orders WHERE number >= %s AND email = %s"
REOPEN = "DELETE FROM gates WHERE email = %s"
FINISH = "DELETE FROM jobs WHERE number = %s"


def connect() -> psycopg.Connection:
    return psycopg.connect(os.environ["POSTGRES_URL"], autocommit=True, connect_timeout=5)


def text(to: str, number: int) -> str:
    return f"From: shop@shop.test\r\nTo: {to}\r\nSubject: Order {number}\r\n\r\nThank you.\r\n"


def dial() -> smtplib.SMTP:
    return smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", timeout=30)


class Web(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()

    def do_POST(self) -> None:
        number, email = self.path.split("/")[1:]
        with connect() as db, db.transaction():
            db.execute("INSERT INTO orders VALUES (%s, %s)", [number, email])
            enqueue(db, number, email)
        self.do_GET()


def enqueue(db: psycopg.Connection, number: str, email: str) -> None:
    if db.execute("INSERT INTO gates VALUES (%s) ON CONFLICT (email) DO UPDATE SET email = excluded.email RETURNING xmax = 0", [email]).fetchone()[0]:
        db.execute("INSERT INTO jobs VALUES (%s, %s)", [number, email])


def collect(db: psycopg.Connection) -> bool:
    job = db.execute("SELECT number, email FROM jobs ORDER BY number LIMIT 1").fetchone()
    if job:
        if FIXED:
            with db.transaction():
                db.execute(REOPEN, job[1:])
                db.execute(QUEUE, job)
                db.execute(FINISH, job[:1])
        elif GATE:
            with db.transaction():
                db.execute(QUEUE, job)
                db.execute(FINISH, job[:1])
            db.execute(REOPEN, job[1:])
        else:
            db.execute(QUEUE, job)
            db.execute(REOPEN, job[1:])
            db.execute(FINISH, job[:1])
    return job is not None


def deliver(db: psycopg.Connection) -> bool:
    with db.transaction():
        row = db.execute("SELECT id, email, number FROM mails WHERE state = 'new' AND due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED").fetchone()
        if row:
            try:
                with contextlib.closing(dial()) as smtp:
                    smtp.sendmail("shop@shop.test", [row[1]], text(*row[1:]))
                db.execute("UPDATE mails SET state = 'sent' WHERE id = %s", row[:1])
            except OSError as error:
                print("cannot send:", error, flush=True)
                db.execute("UPDATE mails SET due = clock_timestamp() + interval '3 s' WHERE id = %s", row[:1])
        return row is not None


if sys.argv[1] == "prepare":
    connect().execute("""CREATE TABLE orders (number int PRIMARY KEY, email text); CREATE TABLE gates (email text PRIMARY KEY); CREATE TABLE jobs (number int PRIMARY KEY, email text);
        CREATE TABLE mails (id serial PRIMARY KEY, number int, email text, state text DEFAULT 'new', due timestamptz DEFAULT now())""")
if sys.argv[1] == "web":
    http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
if sys.argv[1] == "worker":
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    db = connect()
    while not stopping:
        if not collect(db) and not deliver(db):
            time.sleep(0.1)
