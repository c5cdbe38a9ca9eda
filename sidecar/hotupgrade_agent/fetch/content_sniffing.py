"""Pure: tells an answer that a server sends in place of a file, with status 200, from a file that
has changed. Only the latter may be an attack. Neither is ever run."""

import re

SNIFFED_BYTES = 1024
MAX_SENTENCE_BYTES = 200
BINARY = re.compile(rb"[\x00-\x08\x0e-\x1a]")
BEFORE_TEXT = b"\xef\xbb\xbf \t\r\n"
HTML = re.compile(rb"<(!doctype html|!--|(html|head|body|title|meta|script|form|h1)\b)", re.I)
LFS_POINTER = b"version https://git-lfs.github.com/spec/"
CREDENTIALS_ADVICE = (
    "check that the URL leads to the file itself, and that secretRef has credentials for it"
)
API_ADVICE = "an API may need the line `Accept: application/octet-stream` in `headers` of secretRef"


def describe_web_page(start: bytes, media_type: str) -> str:
    """What a web page is, with advice; empty if the content is none. start: its first bytes. Many
    servers give every file the same type, so that counts only for a text that is no script."""
    text = start.lstrip(BEFORE_TEXT)
    if BINARY.search(text) or text.startswith((b"#!", b"<?php")):
        return ""
    if HTML.match(text) or (media_type.endswith(("html", "html+xml")) and b"<" in text):
        return f"an HTML page: {CREDENTIALS_ADVICE}"
    is_xml = text.startswith(b"<?xml") or (media_type.endswith("xml") and text.startswith(b"<"))
    return f"an XML document: {CREDENTIALS_ADVICE}" if is_xml else ""


def describe_unexpected_content(start: bytes, media_type: str) -> str:
    """The same for every answer that can be no program."""
    text = start.lstrip(BEFORE_TEXT)
    if not start:
        return "an empty answer: check that the file was uploaded"
    if BINARY.search(text) or text.startswith(b"#!"):
        return ""
    if text.startswith(LFS_POINTER):
        return "a pointer of Git LFS: use the URL from which the file itself is downloaded"
    if re.match(rb'\{\s*"', text) or (media_type.endswith("json") and text[:1] in b'{["'):
        return f"a JSON document: {CREDENTIALS_ADVICE}; {API_ADVICE}"
    is_sentence = len(start) <= MAX_SENTENCE_BYTES and b"\n" not in text.rstrip()
    if is_sentence and media_type.startswith("text/"):
        return describe_web_page(start, media_type) or f"one line of text: {CREDENTIALS_ADVICE}"
    return describe_web_page(start, media_type)
