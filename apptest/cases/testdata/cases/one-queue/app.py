"""Defect: the emails of orders and a newsletter share one queue. FIXED=1 takes those of orders first."""
import os, smtplib, sqlite3, sys, time

db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
NEXT = "bulk, id" if os.environ.get("FIXED") == "1" else "id"


def migrate():
    db.execute("pragma journal_mode = wal")
    db.execute("create table outbox(id integer primary key, rcpt, subject, bulk)")


def order():
    db.execute("insert into outbox values(null, ?, ?, 0)", (os.environ["EMAIL"], "Your order " + os.environ["N"]))


def newsletter():
    readers = ["customer1@mail.example.com"] + [f"reader{i}@shop.test" for i in range(1, int(sys.argv[2]))]
    db.execute("begin immediate")
    db.executemany("insert into outbox values(null, ?, 'News of the week', 1)", [(r,) for r in readers])
    db.execute("commit")


def worker():
    while True:
        row = db.execute(f"select id, rcpt, subject from outbox order by {NEXT} limit 1").fetchone()
        if not row:
            time.sleep(0.1)
            continue
        try:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as s:
                s.sendmail("shop@shop.test", row[1], f"To: {row[1]}\r\nSubject: {row[2]}\r\n\r\nHello")
            db.execute("delete from outbox where id = ?", row[:1])
        except OSError as e:
            print("send failed:", repr(e), flush=True)
            time.sleep(1)


globals()[sys.argv[1]]()
