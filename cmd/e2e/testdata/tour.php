<?php
// Walks through a broker's features with PHP's own extension. Usage and output
// are those of tour.py. It speaks STOMP 1.1, the latest that the extension knows.

[, $addresses, $prefix] = $argv;
$stomp = null;
$receipts = 0;
$listening = []; // destinations by subscription: the extension wants both to unsubscribe

// again connects through the list, however long nobody serves.
function again(): void
{
    global $stomp, $addresses, $prefix;
    $stomp = null; // the extension says good-bye when nothing refers to it
    while (true) {
        foreach (explode(',', $addresses) as $address) {
            try {
                $stomp = new Stomp("tcp://$address", '', '', ['client-id' => $prefix, 'accept-version' => '1.1', 'host' => '/']);
                $stomp->setReadTimeout(30);
                return;
            } catch (StompException $e) {
                usleep(50000);
            }
        }
    }
}

// done is for what is true when its receipt has come.
function done(bool $ok, string $what): void
{
    global $stomp;
    if (!$ok) {
        throw new Exception("$what: " . ($stomp->error() ?: 'no receipt'));
    }
}

function fresh(array $headers = []): array
{
    global $receipts;
    return $headers + ['receipt' => 'r' . ++$receipts];
}

function put(string $to, string $body, array $headers = []): void
{
    global $stomp;
    done($stomp->send($to, $body, fresh($headers + ['persistent' => 'true'])), 'send');
}

function listen(string $to, string $id, string $ack, array $headers = []): void
{
    global $stomp, $listening;
    $listening[$id] = $to;
    done($stomp->subscribe($to, fresh($headers + ['id' => $id, 'ack' => $ack])), 'subscribe');
}

function leave_off(string $id, array $headers = []): void
{
    global $stomp, $listening;
    done($stomp->unsubscribe($listening[$id], fresh($headers + ['id' => $id])), 'unsubscribe');
}

function message(string $want): StompFrame
{
    global $stomp;
    $f = $stomp->readFrame();
    if (!$f || $f->command !== 'MESSAGE' || $f->body !== $want) {
        throw new Exception("want $want, got " . var_export($f, true));
    }
    return $f;
}

function settle(string $verb, StompFrame $f, array $headers = []): void
{
    global $stomp;
    $about = ['subscription' => $f->headers['subscription'], 'message-id' => $f->headers['message-id']];
    done($stomp->$verb($f->headers['message-id'], fresh($headers + $about)), $verb);
}

function transaction(string $verb, string $name): void
{
    global $stomp;
    done($stomp->$verb($name, fresh()), $verb);
}

const NAME = ['activemq.subscriptionName' => 'd'];

// leave leaves a message for a durable subscription whose owner is away.
function leave(string $queue): string
{
    $topic = str_replace('/queue/', '/topic/', $queue);
    listen($topic, '1', 'client-individual', NAME);
    again();
    put($topic, 'while away');
    return $topic;
}

function found(string $topic): void
{
    listen($topic, '1', 'client-individual', NAME);
    settle('ack', message('while away'));
    again();
    leave_off('1', NAME);
}

$features = [
    'receipts' => function (string $q) {
        put($q, "grüß \u{1D11E}", ['color' => 'red']);
        listen($q, '1', 'auto');
        $f = message("grüß \u{1D11E}");
        done($f->headers['color'] === 'red', 'color');
        leave_off('1');
    },
    'ack_client' => function (string $q) {
        foreach (['a', 'b', 'c'] as $body) {
            put($q, $body);
        }
        listen($q, '1', 'client');
        $f = array_map('message', ['a', 'b', 'c']);
        settle('ack', $f[1]);
        leave_off('1');
        listen($q, '2', 'client');
        settle('ack', message('c'));
        leave_off('2');
    },
    'ack_individual' => function (string $q) {
        foreach (['a', 'b', 'c'] as $body) {
            put($q, $body);
        }
        listen($q, '1', 'client-individual');
        $f = array_map('message', ['a', 'b', 'c']);
        settle('ack', $f[1]);
        leave_off('1');
        listen($q, '2', 'client-individual');
        foreach (array_map('message', ['a', 'c']) as $f) {
            settle('ack', $f);
        }
        leave_off('2');
    },
    'nack' => function (string $q) {
        put($q, 'n');
        listen('/queue/ActiveMQ.DLQ', 'dead', 'client-individual');
        listen($q, '1', 'client-individual');
        settle('nack', message('n'));
        $f = message('n');
        settle('ack', $f);
        leave_off('1');
        leave_off('dead');
        return $f->headers['subscription'] === 'dead' ? ' dead-lettered' : ' redelivered';
    },
    'transactions' => function (string $q) {
        transaction('begin', 't1');
        put($q, 'gone', ['transaction' => 't1']);
        transaction('abort', 't1');
        transaction('begin', 't2');
        put($q, 'kept', ['transaction' => 't2']);
        transaction('commit', 't2');
        listen($q, '1', 'client-individual');
        $f = message('kept');
        transaction('begin', 't3');
        settle('ack', $f, ['transaction' => 't3']);
        transaction('abort', 't3');
        leave_off('1');
        listen($q, '2', 'client-individual');
        settle('ack', message('kept'));
        leave_off('2');
    },
    'selector' => function (string $q) {
        $topic = str_replace('/queue/', '/topic/', $q);
        listen($topic, '1', 'auto', ['selector' => "color = 'red' AND size > 5"]);
        put($topic, 'a', ['color' => 'blue', 'size' => '9']);
        put($topic, 'b', ['color' => 'red', 'size' => '3']);
        put($topic, 'c', ['color' => 'red', 'size' => '7']);
        message('c');
        leave_off('1');
    },
    'durable' => function (string $q) {
        found(leave($q));
    },
    'reply' => function (string $q) {
        listen('/temp-queue/back', '1', 'auto');
        listen($q, '2', 'auto');
        put($q, 'question', ['reply-to' => '/temp-queue/back']);
        put(message('question')->headers['reply-to'], 'answer');
        done(message('answer')->headers['subscription'] === '1', 'subscription');
        leave_off('1');
        leave_off('2');
    },
];

function walk(int $times): void
{
    global $features, $prefix;
    foreach ($features as $name => $do) {
        echo "ok $name", $do("/queue/$prefix.$times.$name"), "\n";
    }
}

again();
walk(1);
$left = leave("/queue/$prefix.left");
echo "kill\n";
if (fgets(STDIN) !== false) {
    again();
    found($left);
    echo "ok survived\n";
    walk(2);
}
