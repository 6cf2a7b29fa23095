if(TARGET dc_ctl)
	dc_unit_test(ctl_codes_test test_codes.c test_daily.c test_rescue.c test_since.c LIBS dc_ctl dc_disk_uring
		NEEDS io_uring)
	dc_unit_test(ctl_commands_test test_check.c test_commands.c test_hardware.c test_plan.c LIBS dc_ctl)
endif()
