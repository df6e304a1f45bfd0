"""A queue in Redis, with a thread for retries. $TRAIT chooses a defect, or what happens when a reply takes 3 s."""

import os
import select
import socket
import sys
import threading
import time

TRAIT = os.environ["TRAIT"]
abandoned = []


def connect(server):
    return socket.create_connection((os.environ[server + "_HOST"], int(os.environ[server + "_PORT"])))


def redis(command):
    with connect("REDIS") as conn, conn.makefile() as replies:
        conn.sendall(f"{command}\r\n".encode())
        reply = replies.readline().strip()
        if not reply or reply[0] == "-":
            raise ConnectionError(reply)
        if reply == "$-1":
            return None
        return replies.readline().strip() if reply[0] == "$" else reply[1:]


def patiently(command):
    while True:
        try:
            return redis(command)
        except OSError:
            time.sleep(0.1)


def order():
    """Repeats its pipeline once if that has had no reply at all, as redis-rb does."""
    for _ in range(2):
        with connect("REDIS") as conn, conn.makefile() as replies:
            conn.sendall(f"MULTI\r\nLPUSH jobs {os.environ['EMAIL']}\r\nEXEC\r\n".encode())
            try:
                replies.readline()
            except OSError:
                continue
            replies.readline()  # QUEUED, or an error
            if replies.readline().startswith("*") and replies.readline():  # an error of EXEC has no second line
                return
            break
    sys.exit(1)


def cancel():
    redis(f"SADD cancelled {os.environ['EMAIL']}")


def send(to):
    conn = connect("SMTP")
    replies = conn.makefile()
    email = f"To: {to}\r\nSubject: Your order\r\n\r\nThank you.\r\n."
    for line in "HELO shop", "MAIL FROM:<shop@shop.test>", f"RCPT TO:<{to}>", "DATA", email:
        if not replies.readline().startswith(("2", "3")):
            return False
        conn.sendall(f"{line}\r\n".encode())
    while not select.select([conn], [], [], 3)[0]:
        if TRAIT == "writes":
            conn.sendall(b"RSET\r\n")
        if TRAIT == "abandons":
            abandoned.append(conn)
        if TRAIT in ("closes", "abandons"):
            return False
    return replies.readline().startswith("250")


def requeue():
    call = redis if TRAIT == "retry-thread-dies" else patiently
    while True:
        call("RPOPLPUSH retry jobs")
        time.sleep(0.2)


def work():
    if TRAIT == "forgets-cancellations":
        redis("DEL cancelled")
    threading.Thread(target=requeue, daemon=True).start()
    while True:
        to = patiently("LINDEX jobs -1")
        if not to:
            time.sleep(0.1)
        elif patiently(f"SISMEMBER cancelled {to}") == "1" or send(to):
            patiently("RPOP jobs")
        else:
            patiently("RPOPLPUSH jobs retry")


{"order": order, "cancel": cancel, "work": work}[sys.argv[1]]()
