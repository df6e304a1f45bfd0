"""A shop confirms its orders in batches, with one email for each template.

The batch collects the recipients, but keeps only the data of the last order. With FIXED=1, each order is a batch of its own.
"""

import os
import smtplib
import sqlite3
import sys
import time
from email.message import EmailMessage

FIXED = os.environ.get("FIXED") == "1"
BATCH_SIZE = 19
BATCH_WAIT = 2  # seconds without a new order
TOWNS = ["Aachen", "Bern", "Celle", "Dessau", "Essen", "Fulda", "Graz"]

db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)


def send(orders: list[tuple[int, str, str]]) -> None:
    number, _, town = orders[-1]
    message = EmailMessage()
    message["From"] = "laden@shop.test"
    message["To"] = ", ".join(email for _, email, _ in orders)
    message["Subject"] = "Ihre Bestellung ist unterwegs"
    message.set_content(f"Wir liefern die Bestellung {4711 + number} nach {town}.")
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as server:
        server.send_message(message)
    db.executemany("update orders set sent = 1 where id = ?", [order[:1] for order in orders])


def work() -> None:
    while True:
        time.sleep(0.1)
        orders = db.execute("select id, email, town from orders where not sent order by id desc limit ?", [BATCH_SIZE]).fetchall()
        (newest,) = db.execute("select max(placed) from orders").fetchone()
        if not orders or not FIXED and time.time() < newest + BATCH_WAIT:
            continue
        try:
            send(orders[-1:] if FIXED else orders[::-1])
        except OSError as error:
            print("will try again:", error, flush=True)


if sys.argv[1] == "migrate":
    db.execute("create table orders(id integer primary key, email, town, placed, sent default 0)")
elif sys.argv[1] == "order":
    n = int(sys.argv[2])
    db.execute("insert into orders values(?, ?, ?, ?, 0)", [n, sys.argv[3], TOWNS[n % len(TOWNS)], time.time()])
else:
    work()
