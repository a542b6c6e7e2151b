include("${PROJECT_SOURCE_DIR}/tests/docs/excerpt.cmake")
varve_doc_excerpt(${target} library/event-store.md "An event store" event_store.inc)
