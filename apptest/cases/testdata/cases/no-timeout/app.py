"""Defect, unless FIXED=1: the SMTP client has no time limit."""
import fcntl, os, smtplib, sqlite3, sys, time

FIXED, command = os.environ.get("FIXED") == "1", sys.argv[1]
db = sqlite3.connect(os.environ["RUN_DIR"] + "/app.db", timeout=60, isolation_level=None)
db.execute("pragma synchronous = off")
TIMEOUT = float(os.environ.get("TIMEOUT", 30)) if FIXED else None

def send(to, subject):
    s = smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", TIMEOUT)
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
    while True:
        for (i,) in db.execute("select id from mail where not done").fetchall():
            try:
                send(f"c{i}@customer.test", f"Order {i}")
                db.execute("update mail set done = 1 where id = ?", (i,))
            except OSError as e:
                print(i, e)
        time.sleep(0.5)
