<?php
// Publishes, reads and moderates through the server API. Set API and TOKEN: see docs/guide/server-api.md.

function call(string $method, string $path, ?array $body = null): array
{
    $context = stream_context_create(['http' => [
        'method' => $method,
        'header' => ['Authorization: Bearer ' . getenv('TOKEN'), 'Content-Type: application/json'],
        'content' => $body === null ? '' : json_encode($body),
        'ignore_errors' => true,
        'timeout' => 30,
    ]]);
    $answer = json_decode(file_get_contents(getenv('API') . $path, false, $context), true);
    // A batch has status 200 even if some of its messages were refused.
    $error = isset($answer['hint']) ? $answer : array_column($answer['results'] ?? [], 'error')[0] ?? null;
    if ($error) {
        throw new RuntimeException("{$error['name']}: {$error['message']}; {$error['hint']}");
    }
    return $answer;
}

call('POST', '/rooms/live:42/messages', ['text' => 'Sold out!', 'key' => 'order-1042']);
call('POST', '/messages', ['messages' => [['rooms' => ['live:42', 'live:43'], 'text' => 'Back at 8', 'key' => 'break-7']]]);
$messages = call('GET', '/rooms/live:42/messages?reverse=true&limit=10')['messages'];
$total = call('GET', '/rooms/live:42/members')['total'];
call('POST', '/rooms/live:42/moderation', ['action' => 'mute', 'user' => 'bob', 'duration_ms' => 600000]);
$shown = array_filter($messages, fn ($m) => !isset($m['gone']) && !isset($m['retracts']));
echo $total, ' ', json_encode(array_column($shown, 'text')), "\n";
