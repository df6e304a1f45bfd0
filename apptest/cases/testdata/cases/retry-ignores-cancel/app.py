"""Defect: only the first attempt looks whether the order was cancelled. FIXED=1 looks before each."""
import os, smtplib, sqlite3, sys, time

db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
FIXED = os.environ.get("FIXED") == "1"
# The notice of a cancellation may have the subject of the ticket.
NOTICE = os.environ.get("NOTICE", "Order {} was cancelled")
BACKOFF = float(os.environ.get("BACKOFF", 0.5))


def migrate():
    db.execute("pragma journal_mode = wal")
    db.execute("create table orders(id integer primary key, cancelled default 0)")
    db.execute("create table outbox(id integer primary key, ticket_of, rcpt, subject, body, due default 0, tries default 0, done default 0)")


def add(ticket_of, subject, body):
    db.execute("insert into outbox(ticket_of, rcpt, subject, body) values(?, ?, ?, ?)", (ticket_of, os.environ["EMAIL"], subject, body))


def order():
    n = os.environ["N"]
    db.execute("begin immediate")
    db.execute("insert into orders(id) values(?)", (n,))
    add(n, f"Your order {n}", f"Here is ticket {n}.")
    db.execute("commit")


def cancel():
    n = os.environ["N"]
    db.execute("begin immediate")
    db.execute("update orders set cancelled = 1 where id = ?", (n,))
    add(None, NOTICE.format(n), f"We have cancelled order {n}.")
    db.execute("commit")


def worker():
    while True:
        row = db.execute("select id, ticket_of, rcpt, subject, body, tries from outbox where not done and due < ? order by id", (time.time(),)).fetchone()
        if not row:
            time.sleep(0.1)
            continue
        id, ticket_of, rcpt, subject, body, tries = row
        cancelled = (FIXED or tries == 0) and db.execute("select 1 from orders where id = ? and cancelled", (ticket_of,)).fetchone()
        try:
            if not cancelled:
                with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as s:
                    s.sendmail("shop@shop.test", rcpt, f"To: {rcpt}\r\nSubject: {subject}\r\n\r\n{body}")
            db.execute("update outbox set done = 1 where id = ?", (id,))
        except OSError as e:
            print("send failed:", repr(e), flush=True)
            db.execute("update outbox set tries = tries + 1, due = ? where id = ?", (time.time() + BACKOFF, id))


def expect():
    for (n,) in db.execute("select id from orders where not cancelled"):
        print(f"customer{n}@mail.example.com")


globals()[sys.argv[1]]()
