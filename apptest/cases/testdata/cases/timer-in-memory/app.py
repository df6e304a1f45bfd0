"""A correct worker, built like Celery on Redis. A retry waits on a timer in memory, while its job stays leased.
A sweep takes over jobs whose lease has expired. With TWICE=1, a retry is stored twice instead, which is a defect."""

import os
import smtplib
import sqlite3
import sys
import time

RETRY, SWEEP, LEASE = (int(os.environ.get(name, usual)) for name, usual in [("RETRY", 300), ("SWEEP", 100), ("LEASE", 3600)])
db = sqlite3.connect(os.environ["RUN_DIR"] + "/shop.db", timeout=30, isolation_level=None)
db.execute("create table if not exists jobs(id integer primary key autoincrement, email text, leased real)")

if sys.argv[1] == "order":
    db.execute("insert into jobs(email) values(?)", (sys.argv[2],))
    sys.exit()

timers: list[tuple[float, tuple[int, str]]] = []
swept = time.monotonic()
while True:
    now = time.monotonic()
    if now - swept > SWEEP:
        db.execute("update jobs set leased = null where leased < ?", (time.time() - LEASE,))
        swept = now
    new = db.execute("update jobs set leased = ? where leased is null returning id, email", (time.time(),)).fetchall()
    due, timers = [job for at, job in timers if at <= now], [(at, job) for at, job in timers if at > now]
    for row, email in new + due:
        try:
            with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=30) as smtp:
                smtp.sendmail("shop@example.com", email, f"To: {email}\r\nSubject: Receipt\r\n\r\nThank you.\r\n")
            db.execute("delete from jobs where id = ?", (row,))
        except OSError:
            if os.environ.get("TWICE"):
                db.execute("insert into jobs(email, leased) values(?, ?)", (email, time.time()))
            else:
                timers.append((now + RETRY, (row, email)))
    time.sleep(0.2)
