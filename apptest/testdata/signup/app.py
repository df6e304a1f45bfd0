"""A sign-up with a one-time link that lasts ten minutes. $DEFECT chooses what is wrong; without it, nothing is."""
import os
import secrets
import smtplib
import sqlite3
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

DEFECT = os.environ.get("DEFECT", "")
RETRY = int(os.environ.get("RETRY", "1"))
LIFETIME = 600
SITE = "http://127.0.0.1:" + os.environ["PORT"]
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30)


def migrate() -> None:
    db.execute("create table tokens(email primary key, token, expires)")
    db.execute("create table outbox(id integer primary key, email, subject, text, due default 0)")


def enqueue(email: str, subject: str, text: str) -> None:
    db.execute("insert into outbox(email, subject, text) values(?, ?, ?)", (email, subject, text))


def send(email: str, subject: str, text: str) -> None:
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
        smtp.sendmail("shop@shop.test", email, f"Subject: {subject}\n\n{text}\nUnsubscribe: {SITE}/u/{email}\n")


def new_link(email: str) -> str:
    token = secrets.token_hex(16)
    db.execute("replace into tokens values(?, ?, ?)", (email, token, time.time() + LIFETIME))
    return f"Welcome to {SITE}/\nOpen {SITE}/t/{token}"


class Site(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        email = self.path[1:]
        with db:
            (send if DEFECT == "rolled-back" else enqueue)(email, "Confirm your address", new_link(email))
            enqueue(email, "Our terms", "Be kind.")
        self.send_response(200)
        self.end_headers()

    def do_GET(self) -> None:
        with db:
            found = db.execute("delete from tokens where token = ? and expires > ? returning email", (self.path[3:], time.time())).fetchall()
            for (email,) in found:
                enqueue(email, "Thanks for joining", "Your account is ready.")
        self.send_response(200 if found or self.path == "/" else 404)
        self.end_headers()


def web() -> None:
    HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Site).serve_forever()


def worker() -> None:
    while True:
        time.sleep(0.1)
        for job, email, subject, text in db.execute("select id, email, subject, text from outbox where due < ?", (time.time(),)).fetchall():
            if DEFECT != "expired":
                db.execute("update tokens set expires = ? where email = ?", (time.time() + LIFETIME, email))
                db.commit()
            try:
                send(email, subject, text)
                db.execute("delete from outbox where id = ?", (job,))
            except OSError:
                db.execute("update outbox set due = ? where id = ?", (time.time() + RETRY, job))
                if DEFECT == "overwritten":
                    new_link(email)
            db.commit()


globals()[sys.argv[1]]()
