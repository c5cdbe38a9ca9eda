"""What differs between the guests of two processor architectures."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Architecture:
    name: str  # in Debian and in Go
    emulator: tuple[str, ...]
    console: str
    compiler: str  # for C, on an amd64 host
    conda: str  # its platform


AMD64 = Architecture("amd64", ("qemu-system-x86_64",), "ttyS0", "cc", "linux-64")
# With SVE, as on Graviton 3. To emulate pointer authentication would take most of the time.
ARM64 = Architecture(
    "arm64",
    ("qemu-system-aarch64", "-machine", "virt", "-cpu", "max,pauth=off,sve256=on"),
    "ttyAMA0",
    "aarch64-linux-gnu-gcc",
    "linux-aarch64",
)
