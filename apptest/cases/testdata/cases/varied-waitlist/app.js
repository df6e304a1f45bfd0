const fs = require('fs'), net = require('net'), http = require('http'), crypto = require('crypto'), readline = require('readline');
const { DB, PORT, SMTP_HOST, SMTP_PORT } = process.env, DOMAIN = 'waitlist.example';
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
const ordinal = i => i + { one: 'st', two: 'nd', few: 'rd', other: 'th' }[new Intl.PluralRules('en', { type: 'ordinal' }).select(i)];
function order(n, email) {
  const previous = db.orders.at(-1), ref = crypto.randomBytes(5).toString('base64url');
  const place = db.orders.push({ n, email, ref, at: Date.now() });
  const ago = previous && new Intl.RelativeTimeFormat('en', { numeric: 'auto' }).format(Math.round((previous.at - Date.now()) / 1000), 'second');
  queue(email, place % 2 ? `You're ${ordinal(place)} in line for Orbit` : 'Your spot is saved ✨', `<h1>You're on the list</h1>
<p>You are <b>${ordinal(place)}</b> in the queue, in the ${['Mercury', 'Venus', 'Earth'][Math.floor((place - 1) / 8)] ?? 'Mars'} wave.</p>
${previous ? `<p>The person ahead of you joined ${ago}.</p>` : ''}${place <= 10 ? '<p>As one of our first ten, you get a sticker pack.</p>' : ''}
<p><a href="https://${DOMAIN}/r/${ref}">Invite friends to move up</a></p>`, 'text/html');
  if (place % 10 === 0) queue(`founders@${DOMAIN}`, `${place} sign-ups!`, `The latest is ${email}.`);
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
