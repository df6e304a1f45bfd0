import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@tawseel.example"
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
SCHEMA = """create table orders(id integer primary key, n unique, email, tour); create table tours(id integer primary key, courier, token);
create table couriers(name, tours); insert into couriers values('أحمد الحربي', 1), ('خالد العتيبي', 0), ('يوسف الزهراني', 0);"""
DAYS = "الاثنين الثلاثاء الأربعاء الخميس الجمعة السبت الأحد".split()
def ar(x): return str(x).translate(str.maketrans("0123456789", "٠١٢٣٤٥٦٧٨٩"))
def order(n, to):
    tour = one("select id, courier, token from tours t where (select count(*) from orders where tour=t.id) < 4")
    if not tour:
        courier = one("select name from couriers order by tours, rowid")[0]
        db.execute("update couriers set tours=tours+1 where name=?", (courier,))
        db.execute("insert into tours(courier, token) values(?,?)", (courier, secrets.token_hex(8)))
        tour = one("select id, courier, token from tours order by id desc")
    id = db.execute("insert into orders(n, email, tour) values(?,?,?)", (n, to, tour[0])).lastrowid
    stop, day = one("select count(*) from orders where tour=?", tour[0])[0], dt.date.today() + dt.timedelta(1)
    lines = [f"شكرًا لطلبك رقم {ar(5000 + id)}.", f"يصلك غدًا {DAYS[day.weekday()]} {ar(f'{day:%Y/%m/%d}')} نحو الساعة {ar(7 + stop)}:٣٠ صباحًا.",
             f"المندوب: {tour[1]}، الجولة RUH-{tour[0]:03d}، وأنت المحطة رقم {ar(stop)}.", f"رمز الاستلام: {ar(1000 + secrets.randbelow(9000))}", f"تتبع الجولة: https://tawseel.example/tour/{tour[2]}"]
    queue(to, f"تم تأكيد طلبك رقم {ar(5000 + id)}", "\n".join(lines), '<div dir="rtl" lang="ar">' + "<br>".join(lines) + "</div>")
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
