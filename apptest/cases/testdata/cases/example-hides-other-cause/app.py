"""A worker with two separate defects: it drops an email when it cannot connect, and when the final dot is rejected."""

import os
import smtplib
import sqlite3
import sys
import time

FIXED = os.environ.get("FIXED") == "1"
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
db.execute("create table if not exists jobs(email text)")

if sys.argv[1] == "order":
    db.execute("insert into jobs values(?)", (sys.argv[2],))
    sys.exit()


def send(email: str) -> None:
    try:
        smtp = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30)
    except OSError:
        if FIXED:
            raise
        return  # defect 1: an outage loses every email
    with smtp:
        try:
            smtp.sendmail("shop@example.com", email, f"To: {email}\r\nSubject: Receipt\r\n\r\nThank you.\r\n")
        except smtplib.SMTPDataError:
            if FIXED:
                raise
            return  # defect 2


while True:
    for row, email in db.execute("select rowid, email from jobs").fetchall():
        try:
            send(email)
            db.execute("delete from jobs where rowid = ?", (row,))
        except OSError:
            pass  # tried again in the next round
    time.sleep(0.2)
