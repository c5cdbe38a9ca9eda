"""Sends spans with OTLP over HTTP. Imported only if tracing is on: the SDK takes memory.

The exporter reads the variables OTEL_EXPORTER_OTLP_*, such as those for certificates.
"""

from collections.abc import Sequence

from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan
from opentelemetry.sdk.trace.export import SpanExportResult
from opentelemetry.sdk.util.instrumentation import InstrumentationScope
from opentelemetry.trace import SpanContext, Status, StatusCode, TraceFlags

from hotupgrade_api.program_version import VERSION
from hotupgrade_operator.features.reporting.attempts import NotSent
from hotupgrade_operator.features.reporting.spans import Span

PATH = "/v1/traces"
SECONDS = 5.0  # for one request, with the exporter's own retries
SCOPE = InstrumentationScope("hotupgrade", VERSION)


class Exporter:
    def __init__(self, endpoint: str, headers: dict[str, str]) -> None:
        """`endpoint` is the collector's base URL."""
        url = endpoint.rstrip("/").removesuffix(PATH) + PATH
        self._exporter = OTLPSpanExporter(endpoint=url, headers=headers, timeout=SECONDS)
        service = {"service.name": "hotupgrade-operator", "service.version": VERSION}
        self._resource = Resource.create(service)

    def export(self, trace_id: str, spans: Sequence[Span]) -> None:
        """Blocks. Raises NotSent."""
        trace = int(trace_id, 16)
        result = self._exporter.export([self._readable(trace, each) for each in spans])
        if result is not SpanExportResult.SUCCESS:
            raise NotSent("the collector did not take it; the operator's log says why")

    def _readable(self, trace: int, span: Span) -> ReadableSpan:
        def context(span_id: int) -> SpanContext:
            return SpanContext(trace, span_id, False, TraceFlags(TraceFlags.SAMPLED))

        return ReadableSpan(
            name=span.name,
            context=context(span.id),
            parent=context(span.parent) if span.parent else None,
            resource=self._resource,
            attributes=dict(span.attributes),
            status=Status(StatusCode.ERROR, span.error) if span.error else Status(),
            start_time=round(span.start * 1e6) * 1000,
            end_time=round(span.end * 1e6) * 1000,
            instrumentation_scope=SCOPE,
        )
