<?php
// Receives webhooks, verifies their signatures, skips duplicates, and keeps an archive of messages up to date.
// Set WEBHOOK_SECRET: see docs/guide/webhooks.md.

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

// This file stands for your database.
function archive(string $line): void
{
    if (@file_put_contents(getenv('ARCHIVE') ?: 'archive.log', "$line\n", FILE_APPEND) === false) {
        throw new RuntimeException('cannot write to the archive');
    }
}

function handle(array $event): void
{
    [$type, $room, $seq] = [$event['type'], $event['room'] ?? null, $event['seq'] ?? null];
    if ($type === 'message.published' && !isset($event['message']['gone'])) {
        archive("store $room $seq");
    } elseif ($type === 'message.retracted') {
        archive("delete $room $seq");
    } elseif ($type === 'message.purged' && $event['user'] === '*') { // the room was deleted
        archive("delete $room before $seq");
    } elseif ($type === 'message.purged') {
        archive("delete $room of {$event['user']} before $seq");
    } elseif ($type === 'user.erased') { // in rooms, * matches any characters
        archive("erase {$event['user']} in {$event['rooms']} until {$event['time']}");
    } elseif ($type === 'events.lost') {
        archive('reload ' . ($room ?? 'all rooms')); // from the server API
    }
    error_log("$type $room");
}

$body = file_get_contents('php://input');
if (!verify($body)) {
    http_response_code(400);
    exit('bad signature');
}
try {
    foreach (json_decode($body, true)['data']['events'] as $event) {
        $handled = __DIR__ . '/handled-' . $event['id'];
        if (!file_exists($handled)) {
            handle($event);
            touch($handled); // only after it has worked
        }
    }
    http_response_code(204);
} catch (RuntimeException $error) {
    error_log('not handled: ' . $error->getMessage());
    http_response_code(503); // Barrage sends the events again
}
