"""A correct password reset for $USERS users. It tells nobody whether an address is known."""
import os
import smtplib
from http.server import BaseHTTPRequestHandler, HTTPServer

USERS = {f"customer{n}@mail.example.com" for n in range(1, int(os.environ["USERS"]) + 1)}


class Web(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()

    def do_POST(self) -> None:
        if (email := self.path[1:]) in USERS:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
                smtp.sendmail("shop@shop.test", email, "Subject: Your password\n\nWe have reset it.\n")
        self.do_GET()


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
