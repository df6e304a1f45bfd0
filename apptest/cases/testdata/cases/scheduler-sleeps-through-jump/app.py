"""No defect: a scheduler wakes once a minute, and requeues what was claimed over an hour ago."""
import os, smtplib, sqlite3, sys, time

db = sqlite3.connect("shop.db", isolation_level=None, timeout=10)
db.execute("CREATE TABLE IF NOT EXISTS outbox (id INTEGER PRIMARY KEY, email TEXT, claimed REAL)")

if sys.argv[1] == "order":
    db.execute("INSERT INTO outbox (id, email) VALUES (?, ?)", sys.argv[2:4])

if sys.argv[1] == "scheduler":
    time.sleep(12)  # until the next full minute
    while True:
        db.execute("UPDATE outbox SET claimed = NULL WHERE claimed < ?", [time.time() - 3600])
        time.sleep(int(os.environ.get("PERIOD", 60)))

while sys.argv[1] == "worker":
    for number, email in db.execute("SELECT id, email FROM outbox WHERE claimed IS NULL").fetchall():
        db.execute("UPDATE outbox SET claimed = ? WHERE id = ?", [time.time(), number])
        with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), timeout=600) as smtp:
            smtp.sendmail("shop@shop.test", email, f"To: {email}\r\nSubject: Order {number}\r\n\r\nThank you.")
        db.execute("DELETE FROM outbox WHERE id = ?", [number])
    time.sleep(0.2)
