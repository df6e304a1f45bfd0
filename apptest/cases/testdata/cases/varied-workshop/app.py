import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@workshop.example"
db = sqlite3.connect(os.environ["DB"], timeout=60, isolation_level=None)
def one(sql, *args): return db.execute(sql, args).fetchone()
def queue(to, subject, text, html=None, files=(), bcc=()):
    m = EmailMessage(policy=email.policy.SMTP.clone(cte_type="7bit"))
    m["From"], m["To"], m["Subject"] = SENDER, to, subject
    m["Date"], m["Message-ID"] = email.utils.formatdate(), email.utils.make_msgid(domain=SENDER.split("@")[1])
    m.set_content(text)
    if html: m.add_alternative(html, subtype="html")
    for name, kind, data in files: m.add_attachment(data.encode(), *kind.split("/"), filename=name)
    db.execute("insert into outbox(rcpts, raw) values(?,?)", (json.dumps([to, *bcc]), m.as_bytes()))
SCHEMA = "create table orders(id integer primary key, n unique, email, price);"
CAPACITY = 18
def order(n, to):
    taken = one("select count(*) from orders")[0]
    price = 79 if taken < 5 else 119
    db.execute("insert into orders(n, email, price) values(?,?,?)", (n, to, price))
    if taken >= CAPACITY:
        return queue(to, "You're on the waiting list for Sourdough Basics", f"We're full, sorry! You are number {taken - CAPACITY + 1} in the queue (booking {n}). You have not been charged.")
    day = dt.date.today() + dt.timedelta(12 - dt.date.today().weekday())
    seat, left = f"{'ABC'[taken // 6]}{taken % 6 + 1}", CAPACITY - taken - 1
    lines = [f"Booking {n} is confirmed for {day:%A, %B %d} at 10:00. Your seat is {seat}.",
             f"You paid ${price}.00" + (" (early bird, you saved $40)." if taken < 5 else "."),
             "You're the first to sign up!" if not taken else "1 other is coming." if taken == 1 else f"{taken} others are coming.",
             f"Tell a friend: {left} seat{'s' * (left != 1)} left." if left else "You got the last seat!",
             "Can't come in person? https://meet.workshop.example/j/88410277319"]
    ics = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Workshop//EN", "BEGIN:VEVENT", f"UID:{secrets.token_hex(12)}", f"DTSTAMP:{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}",
           f"DTSTART:{day:%Y%m%d}T100000", f"SUMMARY:Sourdough Basics (seat {seat})", f"ATTENDEE:mailto:{to}", "END:VEVENT", "END:VCALENDAR", ""]
    queue(to, f"Your ticket: Sourdough Basics, seat {seat}", "\n".join(lines), "".join(f"<p>{l}</p>" for l in lines), [("workshop.ics", "text/calendar", "\r\n".join(ics))])
def worker():
    lock = open(os.environ["DB"] + ".lock", "w"); fcntl.flock(lock, fcntl.LOCK_EX)
    while True:
        row = one("select id, rcpts, raw, tries from outbox where state='queued' and due<=? order by due, id", time.time())
        if not row: time.sleep(0.3); continue
        id, left, raw, tries = row[0], json.loads(row[1]), row[2], row[3]
        smtp = smtplib.SMTP(timeout=600, local_hostname="localhost")
        try:
            smtp.connect(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]))
            left = list(smtp.sendmail(SENDER, left, raw))  # only refused recipients are tried again
        except OSError as e: print("email", id, e, file=sys.stderr)
        state = "sent" if not left else "failed" if tries >= 200 else "queued"
        db.execute("update outbox set state=?, rcpts=?, tries=tries+1, due=? where id=?", (state, json.dumps(left), time.time() + min(2 ** tries, 900), id))
        smtp.close()
if sys.argv[1] == "migrate":
    db.executescript("pragma journal_mode=wal; create table outbox(id integer primary key, rcpts, raw, state default 'queued', tries default 0, due default 0);" + SCHEMA)
elif sys.argv[1] == "worker": worker()
elif sys.argv[1] == "pending": print(one("select count(*) from outbox where state='queued'")[0])
else:
    db.execute("begin immediate")
    if sys.argv[1] == "order":
        if not one("select 1 from orders where n=?", int(sys.argv[2])): order(int(sys.argv[2]), sys.argv[3])
    db.execute("commit")
