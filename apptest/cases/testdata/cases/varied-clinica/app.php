<?php
require '/usr/share/php/libphp-phpmailer/autoload.php';
$db = new PDO('sqlite:' . getenv('DB'), null, null, [PDO::ATTR_TIMEOUT => 60]);
function q($sql, ...$args) { global $db; $s = $db->prepare($sql); $s->execute($args); return $s->fetchAll(PDO::FETCH_ASSOC); }
function val($sql, ...$args) { $rows = q($sql, ...$args); return $rows ? current($rows[0]) : null; }
function queue($to, $subject, $text, $html = null, $files = []) {
    q('insert into outbox(mid, mail) values(?,?)', bin2hex(random_bytes(12)), json_encode([$to, $subject, $text, $html, $files], JSON_THROW_ON_ERROR));
}
const SCHEMA = "create table orders(id integer primary key, n integer unique, email, doctor, token); create table doctors(name, room, booked integer);
insert into doctors values('Dra. Carmen Núñez', '2A', 1), ('Dr. Íñigo Salas', '2B', 0), ('Dra. Marta Vidal', '3A', 3);";
function order($n, $to) {
    $d = q('select * from doctors order by booked, room limit 1')[0];
    q('update doctors set booked=booked+1 where name=?', $d['name']);
    $token = bin2hex(random_bytes(16)); $loc = strtoupper(bin2hex(random_bytes(3)));
    q('insert into orders(n, email, doctor, token) values(?,?,?,?)', $n, $to, $d['name'], $token);
    $days = 1 + intdiv($d['booked'], 4); $t = strtotime("+$days days 09:00") + $d['booked'] % 4 * 1800;
    $rel = [1 => 'mañana', 2 => 'pasado mañana'][$days] ?? "dentro de $days días";
    $text = "Su cita es $rel, " . date('d/m/Y', $t) . ' a las ' . date('H:i', $t) . ", con {$d['name']} en la consulta {$d['room']}. Localizador: $loc.";
    $url = "https://clinica.example/anular/$token";
    $ics = "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:-//Clinica//ES\r\nBEGIN:VEVENT\r\nUID:$loc@clinica.example\r\nDTSTAMP:" . gmdate('Ymd\THis\Z') . "\r\nDTSTART:" . date('Ymd\THis', $t) . "\r\nSUMMARY:Cita con {$d['name']}\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n";
    queue($to, 'Cita confirmada: ' . date('d/m H:i', $t), "$text\nAnular: $url", "<p>$text</p><p><a href=\"$url\">Anular la cita</a></p>", ['cita.ics' => $ics]);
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
            $m->setFrom('hello@clinica.example'); $m->addAddress($to); $m->MessageID = "<{$row['mid']}@clinica.example>";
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
