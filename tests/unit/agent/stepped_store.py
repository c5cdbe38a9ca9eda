"""A store at whose writes a history can be disturbed."""

from functools import cache

from hotupgrade_agent.store import JOURNAL, PREPARED, Store
from hotupgrade_api.init_run import CONSENT_FILE, RESULTS
from hotupgrade_api.stop_first import GAP_FILE
from hotupgrade_api.store_records import CURRENT, REVISIONS


class SteppedStore(Store):
    """Calls `step` before and after each write. Thousands of histories use it, so it reads from
    memory, syncs nothing, and writes only the files that other containers may read."""

    def __init__(self, root):
        self.files, self.step = {}, None
        super().__init__(root, 1 << 30)

    def begin_history(self, step):
        self.files, self.step, root = {}, step, self.root
        for name in (CURRENT, GAP_FILE, CONSENT_FILE, PREPARED):
            (root / name).unlink(missing_ok=True)
        for result in (root / RESULTS).glob("*"):
            result.unlink()

    def committed(self):
        return self.files.get(CURRENT)

    def commit(self, revision):
        self._put(CURRENT, revision)

    def prune(self, keep, newest=0):
        """A history has too few revisions to lose one."""

    def remove_copies(self, keep=""):
        """It copies nothing from images."""

    def _read(self, name, parse):
        return parse(self.files[name]) if self.files.get(name) is not None else None

    def _write(self, name, raw, mode=0o644):
        self._put(name, raw)

    def _remove(self, name):
        self._put(name, None)

    def _put(self, name, content):
        if self.files.get(name) == content:
            return
        self.step(f"before writing {name}")
        self.files[name] = content
        if name != JOURNAL:
            (path := self.root / name).unlink(missing_ok=True)
            if name == CURRENT:
                path.symlink_to(f"{REVISIONS}/{content}.json")
            elif content is not None:
                path.write_bytes(content)
        self.step(f"after writing {name}")


@cache
def store_at(root):
    """Opening a store takes a fifth of a history's time, so histories share one."""
    return SteppedStore(root)
