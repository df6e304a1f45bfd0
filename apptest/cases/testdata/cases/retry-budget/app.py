"""A shop whose worker retries after 1, 2 and 4 minutes, and then gives up. With FIXED=1 it goes on, at least hourly.

RETRIES=n gives up after n retries. REMIND=1 adds a reminder after half an hour, which is dropped when it is an hour late, unless FIXED=1.
DELAY=n retries every n seconds, unless FIXED=1. SLEEP=1 retries on a timer in memory. BREAKER=n pauses for n seconds after each ten rejected addresses.
"""
import os
import smtplib
import sqlite3
import sys
import time
from email.message import EmailMessage

FIXED = os.environ.get("FIXED") == "1"
REMIND = os.environ.get("REMIND") == "1"
SLEEP = os.environ.get("SLEEP") == "1"
RETRIES = int(os.environ.get("RETRIES", "3"))
DELAY = 0 if FIXED else int(os.environ.get("DELAY", "0"))
BREAKER = int(os.environ.get("BREAKER", "0"))
db = sqlite3.connect(os.environ["DATA"] + "/shop.db", timeout=10, isolation_level=None)


def send(subject: str, address: str) -> None:
    mail = EmailMessage()
    mail["From"], mail["To"], mail["Subject"] = "shop@example.test", address, subject
    mail.set_content(f"Hello {address},\nthank you.")
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=25) as smtp:
        smtp.send_message(mail)


def work() -> None:
    rejected = 0
    while True:
        time.sleep(0.1)
        due = db.execute("SELECT id, subject, address, attempts, expires FROM emails WHERE due <= ? ORDER BY id", [time.time()])
        for row, subject, address, attempts, expires in due.fetchall():
            try:
                if FIXED or expires is None or time.time() < expires:
                    send(subject, address)
            except smtplib.SMTPRecipientsRefused:
                rejected += 1
                if rejected % 10 == 0:
                    time.sleep(BREAKER)
            except OSError as error:
                print(subject, error, file=sys.stderr)
                if SLEEP:
                    time.sleep(2**attempts)
                if FIXED or REMIND or SLEEP or attempts < RETRIES:
                    delay = 0 if SLEEP else DELAY or min(60 * 2**attempts, 3600)
                    db.execute("UPDATE emails SET attempts = attempts + 1, due = ? WHERE id = ?", [time.time() + delay, row])
                    continue
            db.execute("DELETE FROM emails WHERE id = ?", [row])


def order(number: str, address: str) -> None:
    insert = "INSERT INTO emails (subject, address, due, expires) VALUES (?, ?, ?, ?)"
    db.execute(insert, [f"Order {number} confirmed", address, time.time(), None])
    if REMIND:
        db.execute(insert, [f"Please collect parcel {number}", address, time.time() + 1800, time.time() + 5400])


if sys.argv[1] == "migrate":
    db.execute("CREATE TABLE emails (id INTEGER PRIMARY KEY, subject, address, due, expires, attempts DEFAULT 0)")
elif sys.argv[1] == "order":
    order(sys.argv[2], sys.argv[3])
else:
    work()
