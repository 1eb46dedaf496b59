# What `cmake --install` installs. The components are the Debian packages (packages.cmake).
set(packaging ${CMAKE_CURRENT_LIST_DIR})
set(documents ${CMAKE_BINARY_DIR}/documents)
set(pages dog.1.gz sheepfs.1.gz sheepsim.1.gz sheep.8.gz shepherd.8.gz storedump.8.gz changelog.gz dog.bash _dog)
list(TRANSFORM pages PREPEND ${documents}/)
set(programs sheep shepherd dog sheepfs storedump sheepsim)
add_custom_command(OUTPUT ${pages} DEPENDS ${programs} ${packaging}/documents.sh ${packaging}/changelog VERBATIM
                   COMMAND ${packaging}/documents.sh ${CMAKE_RUNTIME_OUTPUT_DIRECTORY} ${documents})
add_custom_target(documents ALL DEPENDS ${pages})

install(TARGETS sheep shepherd RUNTIME DESTINATION bin COMPONENT node)
install(FILES ${documents}/sheep.8.gz ${documents}/shepherd.8.gz DESTINATION share/man/man8 COMPONENT node)
install(SCRIPT ${packaging}/install-services.cmake COMPONENT node)
install(DIRECTORY docs/ DESTINATION share/doc/sheepdog COMPONENT node)
install(FILES ${packaging}/dpdk.conf DESTINATION share/doc/sheepdog/examples COMPONENT node)
install(FILES ${packaging}/copyright ${documents}/changelog.gz DESTINATION share/doc/sheepdog COMPONENT node)

install(TARGETS dog sheepfs storedump RUNTIME DESTINATION bin COMPONENT tools)
install(SCRIPT ${packaging}/install-map.cmake COMPONENT tools)
install(FILES ${documents}/dog.1.gz ${documents}/sheepfs.1.gz DESTINATION share/man/man1 COMPONENT tools)
install(FILES ${documents}/storedump.8.gz DESTINATION share/man/man8 COMPONENT tools)
install(FILES ${documents}/dog.bash DESTINATION share/bash-completion/completions RENAME dog COMPONENT tools)
install(FILES ${documents}/_dog DESTINATION share/zsh/vendor-completions COMPONENT tools)
install(FILES ${packaging}/copyright ${documents}/changelog.gz DESTINATION share/doc/sheepdog-tools COMPONENT tools)

install(TARGETS sheepsim RUNTIME DESTINATION bin COMPONENT sim)
install(FILES ${documents}/sheepsim.1.gz DESTINATION share/man/man1 COMPONENT sim)
install(FILES docs/design/simulation.md ${packaging}/copyright ${documents}/changelog.gz
        DESTINATION share/doc/sheepdog-sim COMPONENT sim)
