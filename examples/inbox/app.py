"""A shop that emails a password reset link, and retries when the mail server says 4xx."""

import os
import secrets
import smtplib
import time
from email.message import EmailMessage
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qs

SMTP_PORT = int(os.environ.get("SMTP_PORT", "1025"))
FORM = '<form method="post"><label>Email <input name="email"></label><button>Reset password</button></form>'
reset_paths: set[str] = set()


def send_reset(recipient: str) -> None:
    path = f"/reset/{secrets.token_urlsafe()}"
    reset_paths.add(path)
    message = EmailMessage()
    message["From"] = "Shop <shop@shop.test>"
    message["To"] = recipient
    message["Subject"] = "Reset your password"
    logo = f'<a href="{URL}/"><img src="{URL}/logo.png" alt="Shop"></a>'
    message.set_content(f'{logo}<p><a href="{URL}{path}">Choose a new password</a></p>', subtype="html")
    for attempt in range(5):
        try:
            with smtplib.SMTP("127.0.0.1", SMTP_PORT, local_hostname="shop.test", timeout=30) as smtp:
                smtp.send_message(message)
            return
        except smtplib.SMTPRecipientsRefused as error:
            if any(code >= 500 for code, _ in error.recipients.values()):
                raise
            time.sleep(0.1 * 2**attempt)
    raise RuntimeError(f"gave up on the email to {recipient}")


class Shop(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/":
            self.respond(200, FORM)
        elif self.path in reset_paths:
            self.respond(200, "<h1>Choose a new password</h1>")
        else:
            self.respond(404, "<h1>Not found</h1>")

    def do_POST(self) -> None:
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        Thread(target=send_reset, args=(form["email"][0],)).start()
        self.respond(200, "<h1>Check your inbox</h1>")

    def respond(self, status: int, html: str) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(html.encode())


server = ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "3000"))), Shop)
URL = f"http://127.0.0.1:{server.server_port}"
print("shop", URL, flush=True)
server.serve_forever()
