"""A shop that sends each email at most once, and hands it to an operator if its outcome is unknown. Model-written.

DEFECT chooses what is wrong with it, unless FIXED=1:

goodbye-fails   takes an error at QUIT for a failed send
assumes-sent    takes an email without a reply for sent
gives-up        hands an email to the operator after a temporary rejection
silent          tells the operator nothing
"""
import contextlib
import os
import smtplib
import sqlite3
import sys
import time

DEFECT = "" if os.environ.get("FIXED") == "1" else os.environ.get("DEFECT", "")
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)


def send(to: str) -> str:
    """Gives the email's new state."""
    state = "new"
    try:
        with contextlib.closing(smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)) as smtp:
            smtp.ehlo()
            if smtp.mail("shop@shop.test")[0] != 250:
                return "new"
            code = smtp.rcpt(to)[0]
            if code == 250:
                state = "sent" if DEFECT == "assumes-sent" else "unknown"
                code = smtp.data(f"To: {to}\r\nSubject: Your order\r\n\r\nThank you.")[0]
            if code != 250:
                return "failed" if code >= 500 or DEFECT == "gives-up" else "new"
            state = "new" if DEFECT == "goodbye-fails" else "sent"
            smtp.quit()
            return "sent"
    except smtplib.SMTPDataError:  # DATA itself was refused
        return "new"
    except OSError as error:
        print("cannot send:", error, flush=True)
        return state


def work() -> None:
    db.execute("UPDATE mails SET state = 'unknown' WHERE state = 'sending'")
    while True:
        time.sleep(0.1)
        for (to,) in db.execute("SELECT email FROM mails WHERE state = 'new' AND due <= ?", [time.time()]).fetchall():
            db.execute("UPDATE mails SET state = 'sending' WHERE email = ?", [to])
            state = send(to)
            db.execute("UPDATE mails SET state = ?, due = ? WHERE email = ?", [state, time.time() + 1, to])


if sys.argv[1] == "prepare":
    db.execute("CREATE TABLE mails (email PRIMARY KEY, state DEFAULT 'new', due DEFAULT 0)")
elif sys.argv[1] == "order":
    db.execute("INSERT INTO mails (email) VALUES (?)", sys.argv[2:])
elif sys.argv[1] == "handed-over":
    for (address,) in db.execute("SELECT email FROM mails WHERE state IN ('unknown', 'failed')"):
        if DEFECT != "silent":
            print(address)
else:
    work()
