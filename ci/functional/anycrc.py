"""Computes the CRCs for which Swift imports the package anycrc, which Debian lacks."""

# The width and the reflected polynomial. Each register starts as all ones, and is inverted at the end.
_MODELS = {
    'CRC32': (32, 0xEDB88320),
    'CRC32C': (32, 0x82F63B78),
    'CRC64-NVME': (64, 0x9A6C9329AC4BC9B5),
}


class Model:
    def __init__(self, name):
        width, polynomial = _MODELS[name]
        self._ones = (1 << width) - 1
        self._table = []
        for crc in range(256):
            for _ in range(8):
                crc = (crc >> 1) ^ (polynomial if crc & 1 else 0)
            self._table.append(crc)

    def calc(self, data, crc=0):
        """Returns the CRC of data, continuing from that of the preceding bytes."""
        crc ^= self._ones
        for byte in data:
            crc = self._table[(crc ^ byte) & 0xFF] ^ (crc >> 8)
        return crc ^ self._ones
