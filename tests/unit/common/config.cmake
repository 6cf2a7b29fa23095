dc_unit_test(unit_config config.c config_typed.c config_machine.c config_place.c LIBS dc_config)
