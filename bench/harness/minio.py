"""A real S3 server on loopback, with one bucket. `./dev test` installs it where it can."""
import http.client
import os
import pathlib
import shutil
import tempfile

import cluster

ACCESS_KEY = "testkey"
SECRET_KEY = "testsecret"
BUCKET = "backups"
REGION = "us-east-1"


def program() -> str | None:
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return shutil.which("minio", path=f"{cache}/flotilla/minio/bin") or shutil.which("minio")


class Minio:
    """As a context: started on entry, killed and removed on exit. Skips a test without MinIO."""

    def __init__(self) -> None:
        if not program():
            cluster.skip("MinIO is not installed; ./dev test installs it if it finds micromamba")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="flotilla-minio-"))
        (self.directory / "data" / BUCKET).mkdir(parents=True)
        self.port = cluster.free_port()
        self.endpoint = f"http://127.0.0.1:{self.port}"
        self.credentials_file = self.directory / "credentials"
        self.credentials_file.touch(0o600)
        self.credentials_file.write_text(
            f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}\n")
        # What a flotilla command needs beside url().
        self.options = ["--s3-endpoint", self.endpoint, "--s3-region", REGION,
                        "--s3-credentials-file", str(self.credentials_file)]
        self.process = cluster.Process(
            "minio", self.directory,
            ["server", "--quiet", "--address", f"127.0.0.1:{self.port}", self.directory / "data"],
            wrapper=["env", "MINIO_UPDATE=off", "MINIO_BROWSER=off", f"HOME={self.directory}",
                     f"MINIO_ROOT_USER={ACCESS_KEY}", f"MINIO_ROOT_PASSWORD={SECRET_KEY}"],
            program=program())

    def url(self, path: str) -> str:
        return f"s3://{BUCKET}/{path}"

    def start(self) -> None:
        """Also starts it again after process.kill()."""
        self.process.launch()
        cluster.wait_until("MinIO serves", self._serves, 60, 0.1)

    def _serves(self) -> bool:
        assert self.process.running(), self.process.tail()
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=5)
        try:
            connection.request("GET", "/minio/health/cluster")
            return connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def close(self) -> None:
        if self.process.child is not None:
            self.process.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self) -> "Minio":
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
