"""A host that forks while one of its threads holds glibc's time zone lock. The child makes a call that logs.

Arguments: the module, and a FIFO, which blocks the thread that reads it as a time zone.
"""

import ctypes
import os
import signal
import sys
import threading
from pathlib import Path

import cryptoki as ck

library = ck.Library(Path(sys.argv[1]))
ck.check(library.C_Initialize(None), "C_Initialize")
session = library.open(library.slots()[0])
os.environ["TZ"] = f":{sys.argv[2]}"
threading.Thread(target=ctypes.CDLL(None).tzset).start()
with open(sys.argv[2], "wb"):
    if (child := os.fork()) == 0:
        signal.alarm(30)
        pin = b"file:/missing"
        session.C_Login(ck.CKU_USER, pin, len(pin))
        os._exit(0)
    status = os.waitpid(child, 0)[1]
sys.exit(os.waitstatus_to_exitcode(status))
