- id: plugin-api
  title: Our plugin uses an API that was removed
  introduced: [1.20.1, 1.21.0]
  gone: [2.0.3]
  effect: clients
  mend: Upgrade the plugin first.
  keep: Set the variable below.
  variable: KEEP_PLUGIN_API
  source: https://wiki.example.com/vault/plugin
  seen: 2026-12-01
