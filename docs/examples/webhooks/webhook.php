<?php
// Receives webhooks, verifies their signatures and skips duplicates. Set WEBHOOK_SECRET: see docs/guide/webhooks.md.

function verify(string $body): bool
{
    $sent = $_SERVER['HTTP_WEBHOOK_TIMESTAMP'] ?? '';
    if (!ctype_digit($sent) || abs(time() - (int) $sent) > 300) {
        return false;
    }
    $secret = base64_decode(substr(getenv('WEBHOOK_SECRET'), strlen('whsec_')));
    $text = ($_SERVER['HTTP_WEBHOOK_ID'] ?? '') . ".$sent.$body";
    $expected = 'v1,' . base64_encode(hash_hmac('sha256', $text, $secret, true));
    foreach (explode(' ', $_SERVER['HTTP_WEBHOOK_SIGNATURE'] ?? '') as $signature) {
        if (hash_equals($expected, $signature)) {
            return true;
        }
    }
    return false;
}

$body = file_get_contents('php://input');
if (!verify($body)) {
    http_response_code(400);
    exit('bad signature');
}
foreach (json_decode($body, true)['data']['events'] as $event) {
    $handled = __DIR__ . '/handled-' . $event['id'];
    if (file_exists($handled)) {
        continue;
    }
    touch($handled);
    error_log($event['type'] . ' ' . ($event['room'] ?? ''));
}
http_response_code(204);
