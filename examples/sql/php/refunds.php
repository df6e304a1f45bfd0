<?php

function refund(PDO $db, string $order, string $customer, string $amount): bool
{
    $email = ['key' => "refund-$order", 'to' => $customer, 'template' => 'refund', 'data' => ['amount' => $amount]];
    $db->beginTransaction();
    try {
        $db->prepare('INSERT INTO refunds (id) VALUES (?) ON CONFLICT DO NOTHING')->execute([$order]);
        $db->prepare('SELECT mailproof.cancel_email(?)')->execute(["reminder-$order"]);
        $db->prepare('SELECT mailproof.request_email(?)')->execute([json_encode($email, JSON_THROW_ON_ERROR)]);
        return $db->commit();
    } catch (PDOException $error) {
        return $error->getCode() === 'MP409' ? false : throw $error;
    } finally {
        if ($db->inTransaction()) {
            $db->rollBack();
        }
    }
}
