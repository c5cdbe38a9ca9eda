"""A model server: answers with its version and the embedding of the request's path."""

import json
import signal
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import unquote

import onnxruntime
from tokenizers import Tokenizer

options = onnxruntime.SessionOptions()
options.intra_op_num_threads = 1
model = onnxruntime.InferenceSession("/model/model.onnx", options)
definition = Tokenizer.from_file("/model/tokenizer.json")
definition.padding = None
tokenizer = definition.compile()


class Embed(BaseHTTPRequestHandler):
    def do_GET(self):
        tokens = tokenizer.encode(unquote(self.path[1:]))
        given = {
            "input_ids": [tokens.ids],
            "attention_mask": [tokens.attention_mask],
            "token_type_ids": [tokens.type_ids],
        }
        vector = model.run(None, given)[0][0].mean(axis=0).tolist()
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"version": "@VERSION@", "embedding": vector}).encode())


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
HTTPServer.request_queue_size = 128
HTTPServer(("", 8080), Embed).serve_forever()
