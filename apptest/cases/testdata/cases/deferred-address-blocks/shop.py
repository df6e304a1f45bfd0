"""The worker drops an email after a 5xx. After a 4xx it waits, and tries the same email again, before any other. Model-written.

So one address that is deferred for hours, as Postfix's "450 4.1.2 Domain not found" does with a mistyped domain, stops all emails.
LOGIN=1 has another defect instead: a 5xx at the login or at MAIL drops the email too, although it is about the account.
FIXED=1 postpones only the deferred email, and drops one only for a 5xx to its recipient or its data.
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
LOGIN = os.environ.get("LOGIN")
stopping: list[bool] = []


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
    db.execute("INSERT INTO mails (number, email) VALUES (%s, %s)", [number, email])


def send(to: str, number: int) -> str:
    """Gives the email's new state."""
    try:
        with contextlib.closing(dial()) as smtp:
            smtp.login("shop", "secret")
            smtp.sendmail("shop@shop.test", [to], text(to, number))
            return "sent"
    except OSError as error:
        print("cannot send:", repr(error), flush=True)
        code = error.recipients[to][0] if isinstance(error, smtplib.SMTPRecipientsRefused) else getattr(error, "smtp_code", 0)
        about_email = isinstance(error, (smtplib.SMTPRecipientsRefused, smtplib.SMTPDataError))
        return "dropped" if code >= 500 and (about_email or (LOGIN and not FIXED)) else "new"


def deliver(db: psycopg.Connection) -> bool:
    with db.transaction():
        row = db.execute("SELECT id, email, number FROM mails WHERE state = 'new' AND due <= now() ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED").fetchone()
        if row:
            state = send(*row[1:])
            db.execute("UPDATE mails SET state = %s, due = clock_timestamp() + %s * interval '1 s' WHERE id = %s", [state, 3 if FIXED or LOGIN else 0, row[0]])
            return state != "new"
    return False


if sys.argv[1] == "prepare":
    connect().execute("""CREATE TABLE orders (number int PRIMARY KEY, email text);
        CREATE TABLE mails (id serial PRIMARY KEY, number int, email text, state text DEFAULT 'new', due timestamptz DEFAULT now())""")
if sys.argv[1] == "web":
    http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
if sys.argv[1] == "worker":
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    db = connect()
    while not stopping:
        if not deliver(db):
            time.sleep(0.1)
