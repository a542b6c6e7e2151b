target_sources(${target} PRIVATE "${folder}/model_run.cpp")
target_link_libraries(${target} PRIVATE varve_stream varve::raft)
