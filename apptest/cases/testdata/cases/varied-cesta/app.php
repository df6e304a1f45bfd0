<?php
require '/usr/share/php/libphp-phpmailer/autoload.php';
$db = new PDO('sqlite:' . getenv('DB'), null, null, [PDO::ATTR_TIMEOUT => 60]);
function q($sql, ...$args) { global $db; $s = $db->prepare($sql); $s->execute($args); return $s->fetchAll(PDO::FETCH_ASSOC); }
function val($sql, ...$args) { $rows = q($sql, ...$args); return $rows ? current($rows[0]) : null; }
function queue($to, $subject, $text, $html = null, $files = []) {
    q('insert into outbox(mid, mail) values(?,?)', bin2hex(random_bytes(12)), json_encode([$to, $subject, $text, $html, $files], JSON_THROW_ON_ERROR));
}
const SCHEMA = 'create table orders(id integer primary key, n integer unique, email, name, batch integer); create table batches(id integer primary key, coupon);';
const NOMES = ['Ana', 'João', 'Beatriz', 'Caio', 'Luíza', 'Rafael', 'Inês', 'Tiago', 'Marina'];
function order($n, $to) {
    $count = val('select count(*) from orders'); $batch = intdiv($count, 5) + 1; $place = $count % 5 + 1; $name = NOMES[$n % 9];
    q('insert or ignore into batches values(?,?)', $batch, 'HORTA' . strtoupper(bin2hex(random_bytes(3))));
    $coupon = val('select coupon from batches where id=?', $batch); $lote = sprintf('L%s-%02d', date('oW'), $batch);
    $others = implode(', ', array_column(q('select name from orders where batch=? order by id', $batch), 'name'));
    q('insert into orders(n, email, name, batch) values(?,?,?,?)', $n, $to, $name, $batch);
    $lines = ["Olá, $name!", "Seu pedido $n (R$ 59,90) está no lote $lote, armário $place.", $others ? "No seu grupo: $others." : 'Você abriu um novo grupo.',
        $place < 5 ? 'Vagas restantes: ' . (5 - $place) . ". Convide: https://cesta.example/g/$lote" : 'O grupo está completo!',
        "Cupom do grupo: $coupon", 'Retirada na sexta-feira, ' . date('d/m', strtotime('next friday')) . ', das 16h às 19h.'];
    queue($to, "Pedido $n confirmado", implode("\n", $lines), '<p>' . implode('</p><p>', $lines) . '</p>');
    if ($place == 5) queue('sitio@cesta.example', "Lote $lote fechado", implode("\n", array_map(fn($o) => "{$o['n']} {$o['name']} <{$o['email']}>", q('select * from orders where batch=? order by id', $batch))));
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
            $m->setFrom('hello@cesta.example'); $m->addAddress($to); $m->MessageID = "<{$row['mid']}@cesta.example>";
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
