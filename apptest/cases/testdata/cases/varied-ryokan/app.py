import datetime as dt, email.policy, email.utils, fcntl, json, os, random, secrets, smtplib, sqlite3, sys, time
from email.message import EmailMessage
SENDER = "hello@ryokan.example"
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
SCHEMA = "create table orders(id integer primary key, n unique, email, night, room, pin);"
ROOMS = ["桜の間", "松の間", "竹の間", "梅の間", "楓の間", "藤の間", "菊の間"]
def ja(d): return f"{d.year}年{d.month}月{d.day}日（{'月火水木金土日'[d.weekday()]}）"
def order(n, to):
    now = dt.datetime.now(dt.timezone(dt.timedelta(hours=9)))
    night = now.date() + dt.timedelta(7)
    while (used := one("select count(*) from orders where night=?", str(night))[0]) >= len(ROOMS): night += dt.timedelta(1)
    pin = f"{secrets.randbelow(10000):04d}"
    id = db.execute("insert into orders(n, email, night, room, pin) values(?,?,?,?,?)", (n, to, str(night), ROOMS[used], pin)).lastrowid
    ref = f"Y{now:%y%m%d}-{id:04d}"
    gift = "先着3名様特典として、地酒を一本ご用意いたします。\n" if id <= 3 else ""
    queue(to, f"【山水館】ご予約を承りました（予約番号{ref}）", f"{to} 様\n\n{ja(now)}{now.hour}時{now.minute}分にご予約を承りました。\nご宿泊日：{ja(night)}\nお部屋：{ROOMS[used]}\n料金：18,700円（税込）\n{gift}同日の空室は残り{len(ROOMS) - used - 1}室です。")
    queue(to, "【山水館】ご来館のご案内", f"ご宿泊まであと{(night - now.date()).days}日です。\n玄関の暗証番号は{pin}です。\n送迎バスは箱根湯本駅を15時30分に出発します。\nhttps://ryokan.example/access")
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
