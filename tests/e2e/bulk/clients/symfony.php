<?php
// Sends the common sample message of providers.py with Symfony Mailer. Arguments: the DSN and a name.
use Symfony\Component\Mailer\Header\TagHeader;
use Symfony\Component\Mailer\Transport;
use Symfony\Component\Mime\Address;
use Symfony\Component\Mime\Email;

foreach (['Mailer', 'Mime', 'HttpClient', 'Mailer/Bridge/Mailgun', 'Mailer/Bridge/Sendgrid'] as $component) {
    require_once "Symfony/Component/$component/autoload.php";
}
[, $dsn, $name] = $argv;
$email = (new Email())
    ->from(new Address('news@shop.example', 'Café, Shop'))
    ->to(new Address("$name@people.test", 'Zoë Berg'))->cc("$name-cc@people.test")->bcc("$name-bcc@people.test")
    ->replyTo('help@shop.example')->subject('Grüße: 50% off')->text('Grüße {{x}}')->html('<img src="cid:logo.png">')
    ->attach("\0\xff\r\n", 'Übersicht.pdf', 'application/pdf')->embed('logo', 'logo.png', 'image/png');
$email->getHeaders()->addTextHeader('X-Order', '17')->add(new TagHeader('sample'));
echo json_encode(Transport::fromDsn($dsn)->send($email)->getMessageId()), "\n";
