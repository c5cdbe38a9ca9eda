#!/bin/sh
# A CGI program: it runs in cgi-bin.
echo written >../tmp/written
printf 'Content-Type: text/plain\r\n\r\n'
echo code-1 $(/bin/busybox cat ../page.txt ../setting.txt /etc/release ../tmp/written) "$RELEASE"
