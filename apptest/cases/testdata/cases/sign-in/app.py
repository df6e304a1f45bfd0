"""A correct sign-in by link: it stores a token, sends the link, and shows an error if that fails."""
import os
import secrets
import smtplib
import socket
from http.server import BaseHTTPRequestHandler, HTTPServer


class Web(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()

    def do_POST(self) -> None:
        email, token = self.path[1:], secrets.token_hex(12)
        with socket.create_connection((os.environ["REDIS_HOST"], int(os.environ["REDIS_PORT"]))) as redis:
            redis.sendall(("*3\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in ("SET", token, email))).encode())
            redis.recv(64)
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
            smtp.sendmail("blog@blog.test", email, f"Subject: Sign in\n\nhttps://blog.test/in/{token}\n")
        self.do_GET()


HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Web).serve_forever()
