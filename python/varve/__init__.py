"""An embeddable, durable commit log.

    with varve.Log("orders") as log:
        log.append(b"paid", key=b"order-1")
        for record in log.read():
            print(record.offset, record.value)
"""

from . import _native, _reimport
from ._backup import restore_backup, verify
from ._checkpoint_files import CheckpointReader
from ._compaction import Compaction, CompactionReport
from ._embedding import restore_sigbus_handler
from ._errors import Code, Error
from ._journal import Journal
from ._key_index import KeyIndex
from ._log import Log
from ._log_store import load_value, restart_at, store_value, sync_async
from ._metrics import Metric
from ._prometheus import prometheus_text
from ._reader import Reader
from ._records import Checkpoint, Pin, Record, StoredRecord
from ._shared_reader import SharedReader
from ._verify import Damage, VerifyReport
from ._write_ahead import checkpoint_due, replay_now

__all__ = ["Checkpoint", "Code", "Compaction", "CompactionReport", "Error", "Journal", "Log", "Pin",
           "Reader", "Record", "SharedReader", "StoredRecord", "restore_sigbus_handler"]
__all__ += ["CheckpointReader", "Damage", "Metric", "VerifyReport"]
__all__ += ["prometheus_text", "restore_backup", "verify"]
__all__ += ["checkpoint_due", "load_value", "replay_now", "restart_at", "store_value", "sync_async"]
__all__ += ["KeyIndex"]
__version__: str = _native.VERSION

_reimport.keep_modules()
