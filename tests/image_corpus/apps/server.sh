#!/bin/sh
# A CGI program: it runs in cgi-bin.
echo written 1<>../tmp/written # without emptying it: a probe may read it at the same time
printf 'Content-Type: text/plain\r\n\r\n'
echo code-1 $(/bin/busybox cat ../page.txt ../setting.txt /etc/release ../tmp/written) "$RELEASE"
