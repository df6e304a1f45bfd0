"""Responds with 503 while it starts. After a crash, its stale lock drops every email, or with REFUSE every order."""
import contextlib
import os
import smtplib
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

STARTED = time.monotonic() + 5
LOCK = Path(os.environ["RUN_DIR"], "sending.lock")


def send(email: str) -> None:
    LOCK.touch(exist_ok=False)
    try:
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
            smtp.sendmail("shop@shop.test", email, f"To: {email}\nSubject: Receipt\n\nThank you.\n")
    finally:
        LOCK.unlink()


class Web(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200 if time.monotonic() > STARTED else 503)
        self.end_headers()

    def do_POST(self) -> None:
        if time.monotonic() > STARTED:
            with contextlib.nullcontext() if os.environ.get("REFUSE") else contextlib.suppress(FileExistsError):
                send(self.path[1:])
        self.do_GET()


if os.environ.get("FIXED"):
    LOCK.unlink(missing_ok=True)
HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
