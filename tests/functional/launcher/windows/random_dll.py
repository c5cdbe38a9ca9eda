"""bcryptprimitives.dll, which Go's runtime loads and Wine 8 does not have.

Go needs only its function ProcessPrng. The DLL has no code: it forwards that name to RtlGenRandom,
which has the same arguments. https://learn.microsoft.com/windows/win32/debug/pe-format
"""

import struct

NAME = "bcryptprimitives.dll"
FILE_ALIGNMENT, SECTION_ALIGNMENT = 0x200, 0x1000
EXPORTS_AT = SECTION_ALIGNMENT  # the address of the only section


def content() -> bytes:
    exports = _exports()
    image = bytearray(2 * FILE_ALIGNMENT)
    signature, optional, optional_bytes = 0x40, 0x58, 240
    section = optional + optional_bytes
    for at, layout, *values in (
        (0, "2s", b"MZ"),
        (0x3C, "I", signature),
        (signature, "4sHH", b"PE", 0x8664, 1),  # amd64, one section
        (signature + 20, "HH", optional_bytes, 0x2022),  # an executable DLL for 64 bits
        (optional, "H", 0x20B),  # PE32+
        (optional + 24, "QII", 0x1_8000_0000, SECTION_ALIGNMENT, FILE_ALIGNMENT),
        (optional + 48, "H", 6),  # the version of the subsystem
        (optional + 56, "II", 2 * SECTION_ALIGNMENT, FILE_ALIGNMENT),  # sizes: image, headers
        (optional + 68, "H", 3),  # console
        (optional + 108, "III", 16, EXPORTS_AT, len(exports)),  # directories; the first one
        (section, "8sIIII", b".edata", len(exports), EXPORTS_AT, FILE_ALIGNMENT, FILE_ALIGNMENT),
        (section + 36, "I", 0x4000_0040),  # readable data
        (FILE_ALIGNMENT, f"{len(exports)}s", exports),
    ):
        struct.pack_into(f"<{layout}", image, at, *values)
    return bytes(image)


def _exports() -> bytes:
    """The directory, its three tables with one entry each, and three texts of 32 bytes."""
    tables, texts = EXPORTS_AT + 40, EXPORTS_AT + 52
    directory = struct.pack("<12x7I", texts, 1, 1, 1, tables, tables + 4, tables + 8)
    entries = struct.pack("<3I", texts + 64, texts + 32, 0)  # a target inside means a forwarder
    names = struct.pack("32s32s32s", NAME.encode(), b"ProcessPrng", b"advapi32.SystemFunction036")
    return directory + entries + names
