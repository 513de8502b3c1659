<?php
// A moderation hook that blocks one phrase. Set CHECK_SECRET: see docs/guide/filter.md.

$body = file_get_contents('php://input');
$sent = $_SERVER['HTTP_WEBHOOK_TIMESTAMP'] ?? '';
$text = ($_SERVER['HTTP_WEBHOOK_ID'] ?? '') . ".$sent.$body";
$secret = base64_decode(substr(getenv('CHECK_SECRET'), strlen('whsec_')));
$expected = 'v1,' . base64_encode(hash_hmac('sha256', $text, $secret, true));
$signatures = explode(' ', $_SERVER['HTTP_WEBHOOK_SIGNATURE'] ?? '');
$matching = array_filter($signatures, fn($signature) => hash_equals($expected, $signature));
if (!$matching || abs(time() - (int) $sent) > 300) {
    http_response_code(401);
    exit('bad signature');
}
$spam = stripos(json_decode($body, true)['text'], 'free coins') !== false;
header('Content-Type: application/json');
echo json_encode(['verdict' => $spam ? 'block' : 'pass']);
