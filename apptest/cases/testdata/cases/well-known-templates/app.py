"""A correct sender. TEMPLATES=01,07 chooses what each order sends; VARY=1 gives other baskets and names in every run.

Each attempt renders anew. Fresh tokens and codes are stored before the attempt, and earlier ones stay valid.
"""
import base64, datetime as dt, glob, hashlib, html, json, os, random, re, secrets, signal, smtplib
import sqlite3, struct, sys, time, urllib.parse, uuid, zlib
from email.message import EmailMessage
from email.policy import SMTP
from email.utils import formataddr, formatdate, parseaddr

HERE = os.path.dirname(os.path.abspath(__file__))
NAMES = {  # short lists, so that names recur; some are also words, products or staff
    "en": ("Anna Mark May Will Anna Grace Sam", "Smith Brown Green Lee Smith"),
    "de": ("Jürgen Anna Lena Jörg Anna", "Müller Schmidt Weiß Müller Koch Groß"),
    "fr": ("Zoé Léa François Léa Pierre", "Martin Lefèvre Petit Martin"),
    "pt": ("João Maria José Maria Conceição", "Silva Araújo Santos Silva"),
    "es": ("Lucía José Íñigo María José", "García Muñoz López"),
    "nl": ("Daan Sanne Zoë Daan", "Jansen Bakker Visser"),
    "ru": ("Анна Иван Мария Пётр Анна", "Ким Шевченко Черных"),
    "ja": ("太郎 花子 翔 陽菜 太郎", "佐藤 鈴木 田中 林"),
    "ar": ("محمد أحمد خالد محمد يوسف", "الحسن العلي منصور"),
    "vi": ("An Hương Minh Dũng An", "Nguyễn Trần Lê Nguyễn")}
GOODS = {
    "en": "Linen Shirt, Green / M|Coffee Filters #4 (100 pack)|USB-C Cable 2 m|Mark II Desk Lamp",
    "de": "Wollsocken Größe 43–46|Kaffeemühle No. 5|Bio-Müsli 750 g|Teekanne „Anna“",
    "pt": "Café torrado 500 g|Fone de ouvido X200|Garrafa térmica 1 L|Sandália nº 38",
    "ru": "Чайник 1,7 л|Кабель USB-C 2 м|Гречка 900 г|Лампа E27",
    "ja": "緑茶 500ml×24本|単3形乾電池 20個|ノート A5|今治タオル",
    "vi": "Cà phê rang 500g|Áo thun cỡ M|Ốp lưng A54|Bình giữ nhiệt"}
PRICES = (4900, 650, 1299, 10900)


def db():
    c = sqlite3.connect(os.environ["RUN_DIR"] + "/app.db", timeout=60)
    c.execute("pragma synchronous = off")
    return c


def migrate():
    db().executescript("pragma journal_mode = wal; create table orders(n integer primary key, email, at, secret);"
                       "create table jobs(id integer primary key, n, template, due default 0, state default 'queued');"
                       "create table tokens(n, template, token, code)")


def order(n, email):
    with db() as c:
        if c.execute("insert or ignore into orders values(?,?,?,?)", (int(n), email, time.time(), secrets.token_hex(16))).rowcount:
            for t in os.environ["TEMPLATES"].split(","):
                c.execute("insert into jobs(n, template) values(?,?)", (int(n), t))


def pending():
    print(db().execute("select count(*) from jobs where state = 'queued'").fetchone()[0])


def money(cents, lang):
    if lang in ("ja", "vi", "ru"):
        return {"ja": f"¥{cents:,}", "ru": f"{cents:,} ₽".replace(",", "\xa0"), "vi": f"{cents * 100:,}₫".replace(",", ".")}[lang]
    s = f"{cents / 100:.2f}"
    return {"en": "$" + s, "pt": "R$ " + s.replace(".", ",")}.get(lang, s.replace(".", ",") + "\xa0€")


def b64(s):
    return base64.urlsafe_b64encode(s if isinstance(s, bytes) else s.encode()).decode().rstrip("=")


def values(n, email, at, secret, template, lang):
    own = random.Random(secret + template)
    k = random.Random(secret).randrange(1000) if os.environ.get("VARY") == "1" else n
    r, now, at = random.Random(k), dt.datetime.now(), dt.datetime.fromtimestamp(at)
    pick = lambda words: words.split()[k % len(words.split())]
    goods = GOODS.get(lang, GOODS["en"]).split("|")
    basket = [(goods[i], r.choice((1, 1, 1, 2, 3, 10)), PRICES[i]) for i in r.sample(range(4), r.choice((1, 1, 2, 3)))]
    net = sum(q * p for _, q, p in basket)
    ship = 0 if net >= 5000 else 495
    start = (at + dt.timedelta(days=3 + k % 4)).replace(hour=9 + k % 7, minute=k % 2 * 30, second=0)
    chars = lambda abc, size: "".join(own.choices(abc, k=size))
    v = dict(
        n=n, email=email, email_q=urllib.parse.quote(email), user=email.split("@")[0], uid=b64(str(n)),
        first=pick(NAMES[lang][0]), last=pick(NAMES[lang][1]), order=1000 + n, n4=f"{n:04}", order6=100230 + n, house=k * 7 % 23 + 1,
        card=pick("4242 4444 4242 0005 1004"), ip=f"203.0.113.{k % 5 + 10}", browser=pick("Firefox Chrome Safari"),
        city=pick("Berlin Hamburg Köln"), team=pick("Acme Northwind Acme Globex"), nights=k % 3 + 1,
        items=[dict(item=g, qty=q, price=money(p, lang), sum=money(p * q, lang)) for g, q, p in basket],
        item=basket[0][0], count=sum(q for _, q, _ in basket), subtotal=money(net, lang), shipping=money(ship, lang),
        total=money(net + ship, lang), tax=money((net + ship) * 19 // 119, lang),
        key=chars("0123456789abcdef", 32), ref=chars("ABCDEFGHJKLMNPQRSTUVWXYZ3789", 5), pin=chars("0123456789", 4),
        digits=chars("0123456789", 10), uuid=uuid.UUID(int=own.getrandbits(128), version=4),
        at=at, start=start, end=start + dt.timedelta(minutes=30), checkout=start + dt.timedelta(days=k % 3 + 1),
        # made anew on each attempt
        now=now, expiry=now + dt.timedelta(hours=1), expires=int(now.timestamp()) + 3600, token=secrets.token_urlsafe(15),
        hex=secrets.token_hex(32), code=f"{secrets.randbelow(10 ** 6):06}", send=uuid.uuid4(), cid=secrets.token_hex(8) + "@shop.example")
    v["code_dash"] = v["code"][:3] + "-" + v["code"][3:]
    v["jwt"] = ".".join((b64('{"alg":"HS256","typ":"JWT"}'), b64(json.dumps(dict(exp=v["expires"], jti=v["hex"][:16], sub=str(v["uuid"]), eml=email))), b64(bytes.fromhex(v["hex"]))))
    v["signed"] = f"{b64(str(n))}:{v['expires']:x}:{b64(bytes.fromhex(v['hex']))}"
    return v


def fill(text, v, escape=str):
    """[[name]], [[date|strftime]], [[#items]]...[[/items]], and tracked links: <<query URL>>, <<path URL>>, <<opaque URL>>."""
    text = re.sub(r"\[\[#items]](.*?)\[\[/items]]", lambda m: "".join(fill(m[1], {**v, **i}, escape) for i in v["items"]), text, flags=re.S)
    text = re.sub(r"\[\[(\w+)(?:\|(.*?))?]]", lambda m: escape(v[m[1]].strftime(m[2]) if m[2] else str(v[m[1]])), text)

    def track(m):
        url = html.unescape(m[2])
        sig = b64(hashlib.sha256((url + str(v["send"])).encode()).digest())
        return escape({"query": f"https://links.mailer.example/track/click?u=8f3a1c77d2&id={sig[:10]}&url={urllib.parse.quote(url, safe='')}",
                       "path": f"https://click.mailer.example/3s/{urllib.parse.quote(url[8:], safe='')}/{v['send'].hex[:8]}/{sig[:12]}",
                       "opaque": f"https://u4821.ct.mailer.example/ls/click?upn=u001.{sig}-3D-3D"}[m[1]])
    return re.sub(r"<<(query|path|opaque) (\S+?)>>", track, text)


def pdf(text, now):
    lines = b"".join(b"(" + re.sub(rb"([()\\])", rb"\\\1", l.encode("cp1252", "replace")) + b") ' " for l in text.splitlines())
    page = zlib.compress(b"BT /F1 11 Tf 14 TL 60 780 Td " + lines + b"ET")
    objs = [b"<</Type/Catalog/Pages 2 0 R>>", b"<</Type/Pages/Kids[3 0 R]/Count 1>>",
            b"<</Type/Page/Parent 2 0 R/MediaBox[0 0 595 842]/Contents 4 0 R/Resources<</Font<</F1 5 0 R>>>>>>",
            b"<</Length %d/Filter/FlateDecode>>\nstream\n%s\nendstream" % (len(page), page),
            b"<</Type/Font/Subtype/Type1/BaseFont/Helvetica/Encoding/WinAnsiEncoding>>", now.strftime("<</CreationDate(D:%Y%m%d%H%M%SZ)>>").encode()]
    out, xref = b"%PDF-1.4\n", b"xref\n0 7\n0000000000 65535 f \n"
    for i, o in enumerate(objs, 1):
        xref += b"%010d 00000 n \n" % len(out)
        out += b"%d 0 obj\n%s\nendobj\n" % (i, o)
    return out + xref + b"trailer\n<</Size 7/Root 1 0 R/Info 6 0 R>>\nstartxref\n%d\n%%%%EOF\n" % len(out)


def logo():
    chunk = lambda t, d: struct.pack(">I", len(d)) + t + d + struct.pack(">I", zlib.crc32(t + d))
    rows = b"".join(b"\0" + bytes(x * y % 256 for x in range(48)) for y in range(16))
    return b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIBBBBB", 48, 16, 8, 0, 0, 0, 0)) + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b"")


def render(template, n, email, at, secret):
    path, = glob.glob(f"{HERE}/templates/{template}*")
    head, *rest = re.split(r"^--- (.*)\n", open(path, encoding="utf-8").read(), flags=re.M)
    head, parts = dict(l.split(": ", 1) for l in head.splitlines()), dict(zip(rest[::2], rest[1::2]))
    v = values(n, email, at, secret, template, head.pop("lang"))
    how = dict(cte=head.pop("encoding"), charset=head.pop("charset", "utf-8"))
    m = EmailMessage(SMTP)
    m["To"] = formataddr((fill(head.pop("name", ""), v), email))
    m["Date"], m["Message-ID"] = formatdate(), f"<{v['send']}@shop.example>"
    for name, value in head.items():
        m[name] = fill(value, v)
    if "text" in parts:
        m.set_content(fill(parts["text"], v), **how)
    if "html" in parts:
        (m.add_alternative if "text" in parts else m.set_content)(fill(parts["html"], v, html.escape), subtype="html", **how)
        if "cid:" in parts["html"]:
            m.get_body(("html",)).add_related(logo(), "image", "png", cid=f"<{v['cid']}>", filename="logo.png", disposition="inline")
    for name, body in parts.items():
        if name.endswith(".pdf"):
            m.add_attachment(pdf(fill(body, v), v["now"]), "application", "pdf", filename=fill(name, v))
        elif name.endswith(".ics"):
            m.add_attachment(fill(body, v).replace("\n", "\r\n").encode(), "text", "calendar", filename=fill(name, v), params={"charset": "utf-8"})
    return m, v


def worker():
    c, stop = db(), []
    signal.signal(signal.SIGTERM, lambda *_: stop.append(1))
    while not stop:
        with c:  # the lease outlasts an attempt's timeouts
            jobs = c.execute("update jobs set due = ?1 + 45 where id = (select id from jobs where state = 'queued' and due < ?1"
                             " order by due, id limit 1) returning id, n, template", (time.time(),)).fetchall()
        if not jobs:
            time.sleep(0.1)
            continue
        (id, n, template), state, s = jobs[0], "sent", smtplib.SMTP(timeout=5, local_hostname="shop.example")
        try:
            row = c.execute("select * from orders where n = ?", (n,)).fetchone()
            m, v = render(template, *row)
            with c:
                c.execute("insert into tokens values(?,?,?,?)", (n, template, " ".join((v["token"], v["hex"])), v["code"]))
            s.connect(os.environ["SMTP_HOST"], int(os.environ["SMTP_PORT"]))
            s.sock.settimeout(30)
            s.sendmail(parseaddr(m["From"])[1], [row[1]], m.as_bytes(), ["BODY=8BITMIME"] if m["Content-Transfer-Encoding"] == "8bit" else [])
        except Exception as e:
            code = min(x for x, _ in e.recipients.values()) if isinstance(e, smtplib.SMTPRecipientsRefused) else getattr(e, "smtp_code", 0)
            state = "bounced" if code >= 500 else "queued"
            print("job", id, state, repr(e), flush=True)
        with c:
            c.execute("update jobs set state = ?, due = ? where id = ?", (state, time.time() + 1.1, id))
        s.close()


def show(template, n="3"):
    sys.stdout.buffer.write(render(template, int(n), f"customer{n}@mail.example.com", time.time(), n)[0].as_bytes())


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
