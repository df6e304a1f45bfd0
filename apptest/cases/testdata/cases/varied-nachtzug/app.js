const fs = require('fs'), net = require('net'), http = require('http'), crypto = require('crypto'), readline = require('readline');
const { DB, PORT, SMTP_HOST, SMTP_PORT } = process.env, DOMAIN = 'nachtzug.example';
const db = fs.existsSync(DB) ? JSON.parse(fs.readFileSync(DB)) : { orders: [], outbox: [] };
function save() { fs.writeFileSync(DB + '.tmp', JSON.stringify(db), { flush: true }); fs.renameSync(DB + '.tmp', DB); }
const b64 = s => Buffer.from(s).toString('base64');
function queue(to, subject, body, type = 'text/plain') {
  const words = subject.match(/.{1,11}/gu).map(w => `=?UTF-8?B?${b64(w)}?=`).join('\r\n ');
  const raw = [`From: hello@${DOMAIN}`, `To: ${to}`, `Subject: ${words}`, `Date: ${new Date().toUTCString().replace('GMT', '+0000')}`,
    `Message-ID: <${crypto.randomUUID()}@${DOMAIN}>`, 'MIME-Version: 1.0', `Content-Type: ${type}; charset=utf-8`,
    'Content-Transfer-Encoding: base64', '', ...b64(body).match(/.{1,76}/g)].join('\r\n');
  db.outbox.push({ to, raw, sent: false, tries: 0, due: 0 });
}
const TEXTS = [
  ['de-DE', 'Ihre Fahrkarte', v => `Wien → Venedig, ${v.when}\nWagen ${v.coach}, Platz ${v.seat}\nPreis: ${v.fare}\nGebucht: ${v.now}`],
  ['it-IT', 'Il tuo biglietto', v => `Vienna → Venezia, ${v.when}\nCarrozza ${v.coach}, posto ${v.seat}\nPrezzo: ${v.fare}\nAcquistato: ${v.now}`],
  ['ru-RU', 'Ваш билет', v => `Вена → Венеция, ${v.when}\nВагон ${v.coach}, место ${v.seat}\nЦена: ${v.fare}\nОформлен: ${v.now}`],
  ['ko-KR', '승차권 예매 완료', v => `빈 → 베네치아, ${v.when}\n${v.coach}호차 ${v.seat}번 좌석\n요금: ${v.fare}\n예매 일시: ${v.now}`],
  ['ar-EG', 'تذكرتك', v => `من فيينا إلى البندقية، ${v.when}\nالعربة ${v.coach}، المقعد ${v.seat}\nالسعر: ${v.fare}\nوقت الحجز: ${v.now}`]];
function order(n, email) {
  const [locale, subject, text] = TEXTS[n % TEXTS.length], sold = db.orders.length;
  const code = Array.from({ length: 6 }, () => 'ABCDEFGHJKLMNPQRSTUVWXYZ'[crypto.randomInt(24)]).join('');
  const leaves = new Date(Date.now() + 10 * 864e5); leaves.setHours(21, 27, 0, 0);
  db.orders.push({ n, email, code });
  queue(email, `${subject} · ${code}`, text({ when: leaves.toLocaleString(locale, { dateStyle: 'full', timeStyle: 'short' }), now: new Date().toLocaleString(locale),
    coach: 21 + Math.floor(sold / 12), seat: 11 + sold % 12, fare: (29.9 + 10 * Math.min(5, Math.floor(sold / 6))).toLocaleString(locale, { style: 'currency', currency: 'EUR' }) }) + `\nhttps://${DOMAIN}/t/${code}`);
}
function send(mail) {
  return new Promise((resolve, reject) => {
    const steps = ['EHLO localhost', `MAIL FROM:<hello@${DOMAIN}>`, `RCPT TO:<${mail.to}>`, 'DATA', mail.raw + '\r\n.'];
    const s = net.connect(+SMTP_PORT, SMTP_HOST).setTimeout(600000, () => s.destroy());
    s.on('error', reject).on('close', () => reject(new Error('connection closed')));
    readline.createInterface({ input: s, crlfDelay: Infinity }).on('error', reject).on('line', line => {
      if (line[3] === '-' || s.writableEnded) return;
      if (!/^[23]\d\d/.test(line)) { reject(new Error(line)); s.end('QUIT\r\n'); }
      else if (steps.length) s.write(steps.shift() + '\r\n');
      else { resolve(); s.end('QUIT\r\n'); }
    });
  });
}
(async function worker() {
  for (;;) {
    const mail = db.outbox.find(m => !m.sent && m.due <= Date.now());
    if (!mail) { await new Promise(r => setTimeout(r, 300)); continue; }
    try { await send(mail); mail.sent = true; }
    catch (e) { console.error(e.message); mail.due = Date.now() + 1000 * Math.min(2 ** mail.tries++, 900); }
    save();
  }
})();
http.createServer((req, res) => {
  if (req.method !== 'POST') return res.end(db.outbox.filter(m => !m.sent).length + '\n');
  const p = new URL(req.url, 'http://localhost').searchParams, n = +p.get('n'), email = p.get('email');
  if (!n || !/^[^\s<>@]+@[^\s<>@]+$/.test(email)) return res.writeHead(400).end();
  if (!db.orders.some(o => o.n === n)) { order(n, email); save(); }
  res.end('ok\n');
}).listen(+PORT, '127.0.0.1');
