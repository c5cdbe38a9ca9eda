{{/* images.all is one value for three. Helm renders deeper folders first, and all templates share .Values. */}}
{{- if (.Values.images).all }}
{{- $_ := mergeOverwrite .Values.images (dict "enabled" true "follow" true "whole" true) }}
{{- end }}
