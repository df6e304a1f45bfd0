"""A guest house confirms each booking, and a day later reminds the guest, and advertises its restaurant to everybody.

Defect, unless FIXED=1: the reminders include cancelled bookings.
"""
import os, smtplib, sqlite3, sys, time

FIXED = os.environ.get("FIXED") == "1"
db = sqlite3.connect(os.environ["RUN_DIR"] + "/db", timeout=30, isolation_level=None)
db.execute("create table if not exists bookings (n, email, booked, state default 'new', cancelled default 0)")


def send(n: str, to: str, subject: str, text: str) -> None:
    with smtplib.SMTP(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]), "shop.test", 30) as smtp:
        smtp.sendmail("house@shop.test", [to], f"To: {to}\r\nSubject: {subject}\r\n\r\nDear Guest {n},\r\n{text}\r\n")


def work() -> None:
    for n, to in db.execute("select n, email from bookings where state = 'new' and not cancelled").fetchall():
        send(n, to, f"Booking {n} is confirmed", "We have reserved your room. See https://shop.test/rooms.")
        db.execute("update bookings set state = 'confirmed' where n = ?", [n])
    due = "select n, email, cancelled from bookings where state = 'confirmed' and booked < ?"
    for n, to, cancelled in db.execute(due, [time.time() - 86400]).fetchall():
        if not (FIXED and cancelled):
            send(n, to, f"See you tomorrow (booking {n})", "Your room is ready from 3 pm.")
        send(n, to, "Our restaurant is open", "We serve dinner from 6 pm.")
        db.execute("update bookings set state = 'reminded' where n = ?", [n])


if sys.argv[1] == "order":
    db.execute("insert into bookings (n, email, booked) values (?, ?, ?)", [*sys.argv[2:4], time.time()])
elif sys.argv[1] == "cancel":
    db.execute("update bookings set cancelled = 1 where n = ?", [sys.argv[2]])
else:
    while True:
        work()
        time.sleep(0.1)
