"""A disk on which every sync takes a millisecond longer, as a cloud's does."""
import pathlib
import subprocess

SOURCE = pathlib.Path(__file__).with_suffix(".c")
DELAY_MS = 1


def fast_file(directory: str) -> pathlib.Path:
    """While it exists, the running servers' syncs are not delayed."""
    return pathlib.Path(directory, "fast_syncs").absolute()


def wrapper(directory: str) -> list[str]:
    """The words to put before a server's command. `directory` has to outlive the server."""
    library = pathlib.Path(directory, "slow_syncs.so").absolute()
    subprocess.run(["cc", "-O2", "-shared", "-fPIC", f'-DFAST_FILE="{fast_file(directory)}"',
                    "-o", library, SOURCE], check=True)
    return ["env", f"LD_PRELOAD={library}"]
