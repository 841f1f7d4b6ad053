"""A bucket `b` and a token service on loopback, with the quirks of servers other than MinIO."""

import base64
import contextlib
import datetime
import hashlib
import hmac
import http.server
import re
import threading
import time
import urllib.parse


def error(code, name):
    return code, f"<Error><Code>{name}</Code></Error>".encode(), {}


def xml(**elements):
    return "".join(f"<{name}>{text}</{name}>" for name, text in elements.items())


def is_signed(request, secret):
    """Checks Signature Version 4 as a server does: from the decoded query."""
    scope, names, signature = re.search(r"=.*?/(.*), SignedHeaders=(.*), Signature=(.*)",
                                        request.headers["Authorization"]).groups()
    url = urllib.parse.urlsplit(request.path)
    pairs = sorted(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
    lines = [request.command, url.path, urllib.parse.urlencode(pairs, quote_via=urllib.parse.quote),
             *(f"{name}:{request.headers[name]}" for name in sorted(names.split(";"))), "", names,
             request.headers["x-amz-content-sha256"]]
    digest = hashlib.sha256("\n".join(lines).encode()).hexdigest()
    text = f"AWS4-HMAC-SHA256\n{request.headers['x-amz-date']}\n{scope}\n{digest}"
    key = f"AWS4{secret}".encode()
    for part in *scope.split("/"), text:
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex() == signature


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True

    def log_message(self, *_):
        pass

    def handle(self):
        with contextlib.suppress(ConnectionError):  # tests kill their clients
            super().handle()

    def serve(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        for part, delay_s in list(self.server.delays_s.items()):
            if self.command == "GET" and part in self.path:
                time.sleep(delay_s)
        with self.server.lock:
            code, body, headers = self.server.answer(self, sent)
        self.send_response(code)
        for name, value in {"Content-Length": len(body), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_PUT = do_DELETE = do_POST = serve


class Server(http.server.ThreadingHTTPServer):
    """Serves while it is open as a context."""

    request_queue_size = 32

    def __init__(self, host="127.0.0.1"):
        super().__init__((host, 0), Handler)
        self.endpoint = f"http://{host}:{self.server_port}"
        self.lock = threading.Lock()
        self.objects = {}
        self.signers = []  # of each request: (key id, region, token)
        self.forms = []  # that the token service has received
        self.instead = {}  # by method: the answer to every such request
        self.delays_s = {}  # of downloads, by a part of their paths
        self.secret = None  # if set, signatures are checked against this key
        self.token = None  # if set, each listing begins with an empty page that gives this token
        self.expired = set()  # key ids
        self.session_s = 3600
        self.content_type = "application/octet-stream"  # of every object
        self.locked = False  # Object Lock: a put needs a checksum
        self.encrypted = False  # ETags are no MD5
        self.only_prefix = ""  # of listings; access to a missing object is then denied
        self.unreadable = False  # access to every object is denied
        self.piece_answers = []  # to the next downloads of pieces
        self.unlisted = set()  # keys that listings do not show yet

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.02]).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def answer(self, request, sent):
        if request.command == "POST":
            self.forms.append(dict(urllib.parse.parse_qsl(sent.decode())))
            return self.instead.get("POST") or self.session()
        key_id, region = re.search(r"=(.*?)/\d+/(.*?)/", request.headers["Authorization"]).groups()
        self.signers.append((key_id, region, request.headers["x-amz-security-token"]))
        if self.secret and not is_signed(request, self.secret):
            return error(403, "SignatureDoesNotMatch")
        if key_id in self.expired:
            return error(400, "ExpiredToken")
        return self.instead.get(request.command) or self.perform(request, sent)

    def session(self):
        end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=self.session_s)
        keys = xml(AccessKeyId=f"web{len(self.forms)}", SecretAccessKey="hunter2",
                   SessionToken="session", Expiration=end.isoformat())
        result = xml(AssumeRoleWithWebIdentityResult=xml(Credentials=keys))
        return 200, xml(AssumeRoleWithWebIdentityResponse=result).encode(), {}

    def perform(self, request, sent):
        url = urllib.parse.urlsplit(request.path)
        key, query = url.path.removeprefix("/b/"), dict(urllib.parse.parse_qsl(url.query))
        if query and self.token and not {"start-after", "continuation-token"} & set(query):
            page = xml(IsTruncated="true", NextContinuationToken=self.token)
            return 200, xml(ListBucketResult=page).encode(), {}
        if query:
            return self.listing(query.get("prefix", ""), query.get("start-after", ""))
        if request.command == "PUT":
            return self.put(key, sent, request.headers["Content-MD5"])
        if request.command == "GET":
            return self.get(key, *request.headers["Range"].removeprefix("bytes=").split("-"))
        self.objects.pop(key, None)
        return 204, b"", {}

    def tag(self, key):
        return {"ETag": f'"{hashlib.md5(self.objects[key] + b"x" * self.encrypted).hexdigest()}"'}

    def put(self, key, sent, checksum):
        if self.locked and checksum != base64.b64encode(hashlib.md5(sent).digest()).decode():
            return error(400, "InvalidRequest")
        if key in self.objects:
            return error(412, "PreconditionFailed")
        self.objects[key] = sent
        return 200, b"", self.tag(key)

    def get(self, key, first, last):
        if "/piece/" in key and self.piece_answers:
            return self.piece_answers.pop()
        if self.unreadable or (self.only_prefix and key not in self.objects):
            return error(403, "AccessDenied")
        if key not in self.objects:
            return error(404, "NoSuchKey")
        part = self.objects[key][int(first):int(last) + 1 if last else None]
        span = f"bytes {first}-{int(first) + len(part) - 1}/{len(self.objects[key])}"
        headers = self.tag(key) | {"Content-Type": self.content_type, "Content-Range": span}
        return (206, part, headers) if part else error(416, "InvalidRange")

    def listing(self, prefix, after):
        if not prefix.startswith(self.only_prefix):
            return error(403, "AccessDenied")
        keys = sorted(key for key in self.objects.keys() - self.unlisted
                      if key > after and key.startswith(prefix) and "/" not in key[len(prefix):])
        rows = "".join(xml(Contents=xml(Key=key)) for key in keys[:1000])
        more = xml(IsTruncated=str(len(keys) > 1000).lower())
        return 200, xml(ListBucketResult=more + rows).encode(), {}
