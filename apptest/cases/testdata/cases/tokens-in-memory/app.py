"""One-time sign-in links that a restart forgets. Good and bad tokens both get a redirect."""
import os
import secrets
import smtplib
import sqlite3
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

PORT = int(os.environ["PORT"])


def connect() -> sqlite3.Connection:
    return sqlite3.connect(os.environ["RUN_DIR"] + "/blog.db", timeout=30, isolation_level=None)


db = connect()
tokens = db if os.environ.get("FIXED") else sqlite3.connect(":memory:")
db.execute("create table if not exists mail(email, token)")
tokens.execute("create table if not exists tokens(token)")


class Web(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        token = secrets.token_urlsafe(24)
        tokens.execute("insert into tokens values(?)", (token,))
        db.execute("insert into mail values(?, ?)", (self.path[1:], token))
        self.send_response(200)
        self.end_headers()

    def do_GET(self) -> None:
        path, _, token = self.path.partition("?token=")
        valid = tokens.execute("delete from tokens where token = ?", (token,)).rowcount
        self.send_response(302 if token else 200)
        self.send_header("Location", "/Welcome" if valid else "/Sorry")
        self.end_headers()
        self.wfile.write(path.encode())


def work() -> None:
    queue = connect()
    while True:
        time.sleep(0.2)
        for job, email, token in queue.execute("select rowid, * from mail").fetchall():
            try:
                with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
                    smtp.sendmail("blog@blog.test", email, f"Subject: Sign in\n\nhttp://127.0.0.1:{PORT}/signin?token={token}\n")
                queue.execute("delete from mail where rowid = ?", (job,))
            except OSError:
                time.sleep(1)


threading.Thread(target=work, daemon=True).start()
HTTPServer(("127.0.0.1", PORT), Web).serve_forever()
