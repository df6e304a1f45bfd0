const fs = require('fs'), net = require('net'), http = require('http'), crypto = require('crypto'), readline = require('readline');
const { DB, PORT, SMTP_HOST, SMTP_PORT } = process.env, DOMAIN = 'waimai.example';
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
const DISHES = [['宫保鸡丁', 32], ['麻婆豆腐', 22], ['牛肉面', 28], ['小笼包', 18]], RIDERS = ['王师傅', '李师傅', '张师傅'];
const TIPS = ['趁热吃味道更好。', '餐盒可以回收利用。', '雨天路滑，请耐心等待。'];
function order(n, email) {
  const now = Date.now(), open = db.orders.filter(o => o.eta > now), [dish, price] = DISHES[n % 4];
  const load = r => open.filter(o => o.rider === r).length, rider = RIDERS.reduce((a, b) => load(b) < load(a) ? b : a);
  const minutes = 25 + 2 * open.length, eta = now + minutes * 6e4, coupon = crypto.randomBytes(4).toString('hex').toUpperCase();
  const id = db.orders.push({ n, email, dish, rider, eta, coupon }), no = new Date(now).toISOString().replace(/\D/g, '').slice(0, 14) + String(id).padStart(4, '0');
  const sold = d => db.orders.filter(o => o.dish === d).length, best = DISHES.map(d => d[0]).sort((a, b) => sold(b) - sold(a))[0];
  queue(email, `下单成功，取餐号${id}`, `订单号：${no}\n${dish} ×1 ¥${price}\n您前面还有${open.length}单，${rider}预计${minutes}分钟后（${new Date(eta).toLocaleTimeString('zh-CN', { timeZone: 'Asia/Shanghai', timeStyle: 'short' })}）送达。\n大家都在点：${best}（已售${sold(best)}份）\n小贴士：${TIPS[crypto.randomInt(3)]}`);
  queue(email, `您获得了${crypto.randomInt(2, 9)}元红包`, `兑换码：${coupon}，三天内有效。`);
  queue(`kitchen@${DOMAIN}`, `新订单 #${id}`, `${dish} ×1\n顾客：${email}\n骑手：${rider}`);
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
