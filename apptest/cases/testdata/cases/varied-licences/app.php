<?php
require '/usr/share/php/libphp-phpmailer/autoload.php';
$db = new PDO('sqlite:' . getenv('DB'), null, null, [PDO::ATTR_TIMEOUT => 60]);
function q($sql, ...$args) { global $db; $s = $db->prepare($sql); $s->execute($args); return $s->fetchAll(PDO::FETCH_ASSOC); }
function val($sql, ...$args) { $rows = q($sql, ...$args); return $rows ? current($rows[0]) : null; }
function queue($to, $subject, $text, $html = null, $files = []) {
    q('insert into outbox(mid, mail) values(?,?)', bin2hex(random_bytes(12)), json_encode([$to, $subject, $text, $html, $files], JSON_THROW_ON_ERROR));
}
const SCHEMA = "create table orders(id integer primary key, n integer unique, email); create table pool(code, owner);
with recursive c(i) as (select 1 union all select i+1 from c where i<2000) insert into pool select hex(randomblob(8)), null from c;";
function order($n, $to) {
    $id = val('insert into orders(n, email) values(?,?) returning id', $n, $to);
    $key = implode('-', str_split(val('update pool set owner=? where rowid=(select min(rowid) from pool where owner is null) returning code', $to), 4));
    [$tier, $price] = $id <= 4 ? ['Founder', 19] : ($id <= 12 ? ['Launch', 29] : ['Standard', 49]);
    $invoice = sprintf('INV-%08d', 990 + $id); $expires = time() + 7 * 86400;
    $sig = hash_hmac('sha256', "$id:$expires", getenv('APP_SECRET') ?: 'development');
    queue($to, "Receipt $invoice", "PixelPress ($tier): USD $price.00\nPaid " . date('r') . "\nOrder $n, transaction ch_" . bin2hex(random_bytes(9)), null,
        ["$invoice.pdf" => "%PDF-1.4\n(Invoice $invoice) (Billed to $to) (USD $price.00)\n%%EOF\n"]);
    queue($to, 'Your PixelPress licence key', "Licensed to: $to\nKey: $key\n\nDownload 4.2.1 (valid for 7 days):\nhttps://licences.example/dl?o=$id&expires=$expires&sig=$sig");
    queue($to, 'Give $5, get $5', 'Share your code FRIEND-' . strtoupper(base_convert((string) (50000 + $id), 10, 36)) . "\nJoin our community: https://chat.licences.example/invite/xK3p9Qz");
}
function worker() {
    $lock = fopen(getenv('DB') . '.lock', 'c'); flock($lock, LOCK_EX);
    while (true) {
        $row = q("select * from outbox where state='queued' and due<=? order by due, id limit 1", time())[0] ?? null;
        if (!$row) { usleep(300000); continue; }
        [$to, $subject, $text, $html, $files] = json_decode($row['mail'], true);
        $m = new PHPMailer\PHPMailer\PHPMailer(true);
        try {
            $m->isSMTP(); $m->Host = getenv('SMTP_HOST'); $m->Port = (int) getenv('SMTP_PORT'); // the local relay
            $m->SMTPAutoTLS = false; $m->SMTPKeepAlive = true; $m->CharSet = 'UTF-8'; $m->Encoding = 'quoted-printable';
            $m->setFrom('hello@licences.example'); $m->addAddress($to); $m->MessageID = "<{$row['mid']}@licences.example>";
            $m->Subject = $subject; $m->Body = $html ?? $text;
            if ($html) { $m->isHTML(); $m->AltBody = $text; }
            foreach ($files as $name => $data) $m->addStringAttachment($data, $name);
            $m->send(); $state = 'sent';
        } catch (PHPMailer\PHPMailer\Exception $e) { error_log($e->getMessage()); $state = $row['tries'] < 200 ? 'queued' : 'failed'; }
        q('update outbox set state=?, tries=tries+1, due=? where id=?', $state, time() + min(2 ** $row['tries'], 900), $row['id']);
        $m->smtpClose();
    }
}
if ($argv[1] == 'migrate') $db->exec("pragma journal_mode=wal; create table outbox(id integer primary key, mid, mail, state default 'queued', tries integer default 0, due integer default 0);" . SCHEMA);
elseif ($argv[1] == 'worker') worker();
elseif ($argv[1] == 'pending') echo val("select count(*) from outbox where state='queued'"), "\n";
elseif ($argv[1] == 'order') {
    $db->exec('begin immediate');
    if (!val('select 1 from orders where n=?', $argv[2])) order((int) $argv[2], $argv[3]);
    $db->exec('commit');
}
