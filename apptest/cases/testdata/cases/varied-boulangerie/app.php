<?php
require '/usr/share/php/libphp-phpmailer/autoload.php';
$db = new PDO('sqlite:' . getenv('DB'), null, null, [PDO::ATTR_TIMEOUT => 60]);
function q($sql, ...$args) { global $db; $s = $db->prepare($sql); $s->execute($args); return $s->fetchAll(PDO::FETCH_ASSOC); }
function val($sql, ...$args) { $rows = q($sql, ...$args); return $rows ? current($rows[0]) : null; }
function queue($to, $subject, $text, $html = null, $files = []) {
    q('insert into outbox(mid, mail) values(?,?)', bin2hex(random_bytes(12)), json_encode([$to, $subject, $text, $html, $files], JSON_THROW_ON_ERROR));
}
const SCHEMA = 'create table orders(id integer primary key, n integer unique, email, qty integer);';
const JOURS = ['dimanche', 'lundi', 'mardi', 'mercredi', 'jeudi', 'vendredi', 'samedi'];
const MOIS = [1 => 'janvier', 'février', 'mars', 'avril', 'mai', 'juin', 'juillet', 'août', 'septembre', 'octobre', 'novembre', 'décembre'];
function order($n, $to) {
    $qty = 1 + $n % 4;
    $id = val('insert into orders(n, email, qty) values(?,?,?) returning id', $n, $to, $qty);
    $t = strtotime('tomorrow 07:00') + intdiv($id - 1, 3) * 900;
    $quand = JOURS[date('w', $t)] . date(' j ', $t) . MOIS[date('n', $t)] . date(' à G \h i', $t);
    $ticket = sprintf('B%03d', $id); $prix = number_format($qty * 1.35, 2, ',', ' ');
    queue($to, "Votre commande $ticket", "Bonjour,\n\n$qty × baguette tradition : $prix €\nRetrait le $quand, ticket $ticket.\n" . ($id <= 5 ? "Vous êtes parmi les 5 premiers : un croissant offert !\n" : '') . "\nÀ bientôt !");
    queue('fournil@boulangerie.example', "Nouvelle commande $ticket", "$to : $qty baguette(s), $quand.\nTotal à cuire : " . val('select sum(qty) from orders'));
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
            $m->setFrom('hello@boulangerie.example'); $m->addAddress($to); $m->MessageID = "<{$row['mid']}@boulangerie.example>";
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
