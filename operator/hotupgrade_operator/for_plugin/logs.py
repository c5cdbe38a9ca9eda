"""Finds the last line of a version that did not start, as the operator does."""

from hotupgrade_operator.features.reporting.failure_log import BEFORE, last_line, read_lines
