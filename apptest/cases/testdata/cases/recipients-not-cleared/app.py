"""Defect, unless FIXED=1: after a failed send the mailer keeps its recipients."""
import fcntl, os, smtplib, sqlite3, sys, time

FIXED, command = os.environ.get("FIXED") == "1", sys.argv[1]
db = sqlite3.connect(os.environ["RUN_DIR"] + "/app.db", timeout=60, isolation_level=None)
db.execute("pragma synchronous = off")

def send(to, subject):
    s = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30)
    try:
        s.sendmail("shop@shop.test", to, f"Subject: {subject}\r\n\r\nHello\r\n")
        print("sent", to, subject, flush=True)
    finally:
        s.close()

if command == "prepare":
    db.execute("create table mail (id integer primary key, done default 0)")
elif command == "orders":
    db.executemany("insert into mail (id) values (?)", [(i,) for i in range(20)])
elif command == "worker":
    fcntl.flock(lock := open(os.environ["RUN_DIR"] + "/lock", "w"), fcntl.LOCK_EX)  # one worker at a time
    recipients = set()  # of one mailer object that is used for all emails
    while True:
        for (i,) in db.execute("select id from mail where not done").fetchall():
            try:
                recipients.add(f"c{i}@customer.test")
                send(sorted(recipients), f"Invoice {i}")
                db.execute("update mail set done = 1 where id = ?", (i,))
                recipients.clear()
            except OSError as e:
                print(i, e)
                if FIXED:
                    recipients.clear()
        time.sleep(0.5)
