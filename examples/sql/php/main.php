<?php
// main.php ORDER CUSTOMER AMOUNT, with the database in libpq's variables.

require __DIR__ . '/refunds.php';

$db = new PDO('pgsql:');
try {
    echo json_encode(refund($db, ...array_slice($argv, 1)));
} catch (PDOException $error) {
    echo $error->getCode();
}
if ($db->inTransaction()) {
    echo ', and the transaction is still open';
}
